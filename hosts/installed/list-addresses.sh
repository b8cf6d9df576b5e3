# Prints the facts from which floating.ts decides whether the host name or IP address `$1` is a virtual IP:
# - `used`: the addresses that `$1` resolves to, and the address that SSH connected to.
# - `named`: this host's name and the lines of /etc/hosts.
# - `assigned`: the addresses of the network interfaces.
# - `static`: the address lines of the network configuration.
# - `virtual`: the address lines of the keepalived and vip-manager configuration.
{ echo "$1"; getent ahosts "$1"; echo "${SSH_CONNECTION:-}" | cut -d ' ' -f 3; } | sed 's/ .*//; s/^/used /'
{ uname -n; sed 's/#.*//' /etc/hosts; } | sed 's/^/named /'
ip -o address show scope global 2>/dev/null | sed 's/^/assigned /'
grep -rhsiE '^[^#]*(addr|- )' /etc/network/interfaces* /etc/systemd/network /run/systemd/network /etc/netplan /etc/sysconfig/network-scripts |
  sed 's/^/static /'
cat /etc/keepalived/*.conf /etc/keepalived/conf.d/* 2>/dev/null |
  awk '{ sub(/[#!].*/, "") } /virtual_ipaddress/ { inside = 1 } inside { print "virtual", $0 } /}/ { inside = 0 }'
grep -hsE '^(ip:|VIP_IP=)' /etc/default/vip-manager* /etc/patroni/vip-manager* | sed 's/^/virtual /'
