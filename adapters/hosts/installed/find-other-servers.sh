# Prints the other systemd services that run the server's binary from the installation that an upgrade replaces, each
# followed by `restarts` if its package restarts it. Arguments: the binary's name, the package kind, the package's
# name, file or link, and the node's unit, which can be an alias. The output is `?` if `ps` cannot list the units.
binary_name=$1 kind=$2 installation=$3 own_unit=$(systemctl show -p Id --value "$4")

is_replaced() {
  case $kind in
    file) [ "$(readlink -m "$1")" = "$(readlink -m "$installation")" ] ;;
    directory) case $1 in "$installation"/*) true ;; *) false ;; esac ;;
    apt) dpkg-query -L "$installation" | grep -qxF -e "$1" -e "/usr$1" -e "$(readlink -m "$1")" ;;
    dnf) rpm -ql "$installation" | grep -qxF -e "$1" -e "/usr$1" -e "$(readlink -m "$1")" ;;
  esac
}

# A Debian package restarts the services that it contains, other than the instances of a template.
restart_by_package() { if [ "$kind" = apt ] && dpkg-query -S "*/systemd/system/$1" >/dev/null 2>&1; then echo restarts; fi; }

processes=$(ps -ww -eo unit:256=,args= 2>/dev/null) || { echo '?'; exit 0; }
# Sentinels, agents and proxies hold no data. The servers in login sessions and `rollgate` units are temporary.
printf '%s\n' "$processes" | awk -v name="$binary_name" -v own="$own_unit" '
  $1 == own || $1 !~ /[.]service$/ || $1 ~ /^(sshd?[.@]|user@|rollgate)/ || $3 ~ /^(agent|proxy|grpc-proxy|gateway)$/ || /sentinel]|--sentinel/ { next }
  { count = split($2, parts, "/") } $2 ~ /^\// && parts[count] == name { print $1, $2 }
' | sort -u |
  while read -r unit path; do if is_replaced "$path"; then echo "${unit%.service} $(restart_by_package "$unit")"; fi; done
