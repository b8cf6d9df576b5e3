# Usage: status.sh DATA_DIRECTORY [NAME VALUE [DECISION]]
#
# Prints a `name value` line for each state file. If NAME is given, that file is written first, unless it exists.
# The script then fails if DECISION is not the recorded decision.
# shellcheck disable=SC2154
. ./work.sh
if [ $# -gt 0 ]; then
  lock_state
  if [ -n "${3:-}" ]; then require_decision "$3"; fi
  has "$1" || record "$1" "$2"
fi
has record || exit 0
for file in "$state"/*; do
  if read -r value <"$file"; then printf '%s %s\n' "${file##*/}" "$value"; fi
done
printf 'work-dir %s\n' "$work_dir"
if [ -d "$fenced_dir" ]; then echo 'moved yes'; fi
if { ! has fenced || has unfenced; } && is_promoted "$old_data"; then echo 'promoted-old yes'; fi
if was_new_data_promoted; then echo 'promoted-new yes'; fi
