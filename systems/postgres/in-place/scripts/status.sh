# Usage: status.sh DATA_DIRECTORY [NAME VALUE [DECISION]]
#
# Prints a `name value` line for each state file. If NAME is given, that file is written first, unless it exists.
# The script then fails if DECISION is not the recorded decision.
. ./work.sh
if [ $# -gt 0 ]; then
  lock_state
  if [ -n "$3" ]; then require_decision "$3"; fi
  has "$1" || record "$1" "$2"
fi
has record || exit 0
for file in "$state"/*; do
  if read -r value <"$file"; then printf '%s %s\n' "${file##*/}" "$value"; fi
done
printf 'work-dir %s\n' "$work_dir"
if [ -d "$fenced_dir" ]; then echo 'moved yes'; fi
