# Usage: disks.sh OLD_DATA NEW_DATA TABLESPACE...
#
# Prints a line for the new data directory and for each tablespace: the device, its free kilobytes, and the
# transfer modes that work there.
sample=$1/PG_VERSION; shift
for directory; do
  while [ ! -d "$directory" ]; do directory=$(dirname "$directory"); done
  probe=$(mktemp -d "$directory/.rollgate-probe.XXXXXX") || exit
  # The files of a tablespace stay on their own file system.
  if [ -z "$sample" ]; then sample=$probe/sample; echo sample >"$sample"; fi
  modes=copy
  if ln "$sample" "$probe/link" 2>/dev/null; then modes="$modes link"; fi
  if cp --reflink=always "$sample" "$probe/clone" 2>/dev/null; then modes="$modes clone"; fi
  rm -r "$probe" || exit
  echo "$(stat -L -c %d "$directory") $(df -Pk "$directory" | awk 'NR == 2 { print $4 }') $modes"
  sample=''
done
