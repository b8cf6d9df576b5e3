# `$1` a host name or IP address. Prints what it resolves to, the address that SSH has reached, the names and addresses of this host,
# and the readable configuration of its network and of its virtual IPs.
{ echo "$1"; getent ahosts "$1"; echo "${SSH_CONNECTION:-}" | cut -d ' ' -f 3; } | sed 's/ .*//; s/^/used /'
{ uname -n; sed 's/#.*//' /etc/hosts; } | sed 's/^/named /'
ip -o address show scope global 2>/dev/null | sed 's/^/assigned /'
grep -rhsiE '^[^#]*(addr|- )' /etc/network/interfaces* /etc/systemd/network /run/systemd/network /etc/netplan /etc/sysconfig/network-scripts |
  sed 's/^/static /'
cat /etc/keepalived/*.conf /etc/keepalived/conf.d/* 2>/dev/null |
  awk '{ sub(/[#!].*/, "") } /virtual_ipaddress/ { inside = 1 } inside { print "virtual", $0 } /}/ { inside = 0 }'
grep -hsE '^(ip:|VIP_IP=)' /etc/default/vip-manager* /etc/patroni/vip-manager* | sed 's/^/virtual /'
