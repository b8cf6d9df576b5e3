# Sets `$machine_id` and `$macs`. Clones of an image may share the machine ID, the host name and the SSH host keys, but not a MAC address.
# This precedes every script of a run, so it uses only shell builtins.
#
# Together, the two values identify the host. A run records them when it starts, and later compares them to
# detect an address that has moved to another host. Each address in `$macs` is preceded by a space.
machine_id='' macs='' virtual_macs=''
[ ! -r /etc/machine-id ] || read -r machine_id </etc/machine-id
for interface in /sys/class/net/*; do
  # Skip bridges, and interfaces whose address cannot be read.
  [ ! -e "$interface/bridge" ] && read -r mac 2>/dev/null <"$interface/address" || continue
  # Loopback and tunnel interfaces have the same address everywhere, and VRRP moves 00:00:5e:* between hosts.
  case $mac in '' | 00:00:00:* | 00:00:5e:*) continue ;; esac
  # Only an interface that is backed by a device has this link.
  if [ -e "$interface/device" ]; then macs="$macs $mac"; else virtual_macs="$virtual_macs $mac"; fi
done
# A container has only virtual interfaces.
macs=${macs:-${virtual_macs:- none}} machine_id=${machine_id:-none}
