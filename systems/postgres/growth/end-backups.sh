# End each pg_basebackup that writes into the data directory `$1`.
data=$(readlink -m "$1")
# shellcheck disable=SC2013 # These paths have no blanks.
for each in $(grep -lsx pg_basebackup /proc/[0-9]*/comm); do
  process=${each%/comm}
  into=$(tr '\0' '\n' <"$process/cmdline" | sed -n 's/^--pgdata=//p')
  [ -n "$into" ] && [ "$(cd / && readlink -m "$into")" = "$data" ] || continue
  kill -s KILL "${process##*/}" || [ ! -e "$process" ] || exit
done
