# The prelude of every script that `applyChange` in data-files.ts runs. It checks the fencing token, and
# consumes four arguments: the token file, the token, the journal file and the JSON entry (`$line`).
# `append_journal "$line"` adds the host's time in seconds to the entry, appends it and flushes the journal.
# If a full disk truncated the previous entry, it starts a new line first.
#
# The journal has one line for each change that rollgate makes to the node. The fencing token increases with
# each operation, and claim.sh exits with 75 if a newer operation has already stored its token.
. ../../shell/flush.sh
. ./claim.sh
# shellcheck disable=SC2034 # The appended script uses these variables.
journal=$3 line=$4; shift 4
append_journal() {
  # Command substitution strips a final newline, so the result is empty if the last line is complete.
  [ -z "$(tail -c 1 "$journal" 2>/dev/null | tr -d '\0')" ] || echo >>"$journal"
  # `${1%?}` drops the closing brace of the JSON object, so that a field can be added.
  printf '%b,"clock":%s}\n' "${1%?}" "$(date +%s)" >>"$journal" && flush "$journal"
}
