# Prints the facts from which floating.ts decides whether the host name or IP address `$1` is a virtual IP:
# - `used`: the addresses that `$1` resolves to, and the address that SSH connected to.
# - `canonical`: the name at the end of the CNAME chain of `$1`.
# - `named`: this host's name, the lines of /etc/hosts, and the names of its addresses in reverse DNS.
# - `assigned`: the addresses of the network interfaces.
# - `static`: the address lines of the network configuration.
# - `virtual`: the address lines of the keepalived and vip-manager configuration.
resolved=$(getent ahosts "$1")
echo "$resolved" | awk 'NF == 3 { print "canonical", $3 }'
{ echo "$1"; echo "$resolved"; echo "${SSH_CONNECTION:-}" | cut -d ' ' -f 3; } | sed 's/ .*//; s/^/used /'
{ uname -n; sed 's/#.*//' /etc/hosts; case $1 in *[!0-9.]*) timeout 2 hostname -A 2>/dev/null ;; esac; } | sed 's/^/named /'
ip -o address show scope global 2>/dev/null | sed 's/^/assigned /'
grep -rhsiE '^[^#]*(addr|- )' /etc/network/interfaces* /etc/systemd/network /run/systemd/network /etc/netplan /etc/sysconfig/network-scripts |
  sed 's/^/static /'
cat /etc/keepalived/*.conf /etc/keepalived/conf.d/* 2>/dev/null |
  awk '{ sub(/[#!].*/, "") } /virtual_ipaddress/ { inside = 1 } inside { print "virtual", $0 } /}/ { inside = 0 }'
grep -hsE '^(ip:|VIP_IP=)' /etc/default/vip-manager* /etc/patroni/vip-manager* | sed 's/^/virtual /'
