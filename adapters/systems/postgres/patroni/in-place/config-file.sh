# Reads or replaces Patroni's configuration file. Of a configuration directory, it uses the last file, which takes
# precedence. `read` prints the text, and `write` takes the new text from standard input.
#
# The directory usually belongs to root, so the file cannot be renamed into place. The new text is first saved next
# to the data directory. If the write is interrupted, `recover` completes it.
pending=$1.rollgate-patroni action=$2 file=$3 length=${4-}
. ../../../../shell/flush.sh
set -e
if [ -d "$file" ]; then file=$(printf '%s\n' "$file"/* | grep -E '\.ya?ml$' | LC_ALL=C sort | tail -n 1); fi
[ -w "$file" ] || { echo "$file is not writable by $(id -un)" >&2; exit 1; }
if [ "$action" = read ]; then exec cat "$file"; fi
if [ "$action" = write ]; then
  (umask 077; cat >"$pending.partial")
  [ "$(wc -c <"$pending.partial")" -eq "$length" ] || { echo 'the new text is incomplete' >&2; exit 1; }
  flush "$pending.partial"; mv "$pending.partial" "$pending"; flush "${pending%/*}/"
fi
if [ -e "$pending" ]; then cat "$pending" >"$file"; flush "$file"; rm "$pending"; echo written; fi
