# Prints the state of the operating system as `KEY VALUE` lines for tasks.ts.
boot_id=$(cat /proc/sys/kernel/random/boot_id) || exit
echo "boot $boot_id"
echo "phase $(systemctl is-system-running 2>/dev/null)"
{ ip -o address show scope global | awk '{ sub(/\/.*/, "", $4); print $4 }'; hostname -I | tr ' ' '\n'; } 2>/dev/null | sed 's/^/address /'
ps -e -o comm= 2>/dev/null | sort -u | sed 's/^/process /'
ps -e -o unit:64= -o comm= 2>/dev/null | awk '$1 ~ /^(session-.*\.scope|sshd?\.service)$/ { print "session", $2 }' | sort -u
# systemctl separates units by empty lines. A disabled unit still starts at boot if another unit pulls it in.
systemctl show -p Id -p SubState -p UnitFileState -p WantedBy -p RequiredBy '*.service' 2>/dev/null | awk -v RS= '
  /SubState=running/ {
    match($0, /Id=[^\n]*/)
    print "service", substr($0, RSTART + 3, RLENGTH - 11), (/UnitFileState=disabled/ && !/By=[^\n]/ ? "manual" : "boot")
  }
'

if cat /run/reboot-required >/dev/null 2>&1; then echo 'reason /run/reboot-required exists'; fi
# Not every distribution writes that file. The start of process 1 is the boot time in a container too.
start_ticks=$(sed 's/.*) //' /proc/1/stat 2>/dev/null | cut -d ' ' -f 20)
booted_at=$(($(sed -n 's/^btime //p' /proc/stat) + ${start_ticks:-0} / 100))
{ dpkg-query -W -f '${db-fsys:Last-Modified} ${Package} ${db:Status-Status}\n'; rpm -qa --qf '%{INSTALLTIME} %{NAME} installed\n'; } 2>/dev/null |
  awk -v since="$booted_at" '$3 == "installed" && $1 > since { print "updated", $2 }'
