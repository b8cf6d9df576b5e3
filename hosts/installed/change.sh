# Something is changed with the data of a node. `$3` the journal, `$4` its line, which `note "$line"` writes and flushes: what rollgate
# changed on this node, with the machine's own time, s. The line before may have been cut off by a full disk.
. ../../shell/flush.sh
. ./claim.sh
# shellcheck disable=SC2034 # It is for what follows.
journal=$3 line=$4; shift 4
note() {
  [ -z "$(tail -c 1 "$journal" 2>/dev/null | tr -d '\0')" ] || echo >>"$journal"
  printf '%b,"clock":%s}\n' "${1%?}" "$(date +%s)" >>"$journal" && flush "$journal"
}
