#!/usr/bin/env bash
# Usage: adapter.sh SHELF VERB. Example rollgate adapter that wraps the admin command of SHELF, a shelf binary of any version.
set -uo pipefail
shelf=$1 verb=$2

admin() { "$shelf" admin --at "$ROLLGATE_ADDRESS" "$@" 2>&1; }

parameter() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"; } # Prints parameter $1 from the JSON request on standard input.

# Runs a storage command through the node, or directly on its data directory if the node is stopped.
storage() { "$shelf" storage --at "$ROLLGATE_ADDRESS" --data "$(parameter "$ROLLGATE_NODE-data")" "$@" 2>&1; }

# shelf exits with 0 (applied), 1 (not applied) or 3 (outcome unknown). Report "refused" only if nothing was applied.
respond() { # OUTPUT-ON-SUCCESS COMMAND...
  local success=$1 output code=0
  shift
  output=$("$@") || code=$?
  case $code in
    0) echo "$success" ;;
    1) printf '{"refused":"%s"}\n' "$(tr -d '"\\' <<<"$output" | tr '\n\t' '  ')" ;;
    *) echo "$output" >&2; exit "$code" ;;
  esac
}

list() { # "a,b" as JSON: ["a","b"]
  [ -z "$1" ] && echo '[]' || echo "[\"${1//,/\",\"}\"]"
}

observe() {
  local status
  if ! status=$(admin status); then
    [[ $status = *'waits to be filled'* ]] || { echo "$status" >&2; exit 3; }
    echo '{"refused":"the node is running but has no data"}'
    return
  fi
  local members pid cluster version levels level level_index role leader term commit_index applied_index snapshot_index voters
  while IFS='=' read -r name value; do printf -v "$name" %s "$value"; done <<<"$status"
  case $role in leader) role=primary ;; follower) role=replica ;; learner) ;; *) role=none ;; esac
  # Report the previous feature level until a snapshot includes the switch, because log replay still needs that level.
  [ "$snapshot_index" -ge "$level_index" ] || level=$((3 - level))
  local serving=false follows=''
  [ -n "$leader" ] && serving=true follows=", \"follows\": \"$leader\""
  cat <<JSON
{ "cluster": "$cluster", "pid": $pid, "version": "$version", "role": "$role", "epoch": $term,
  "applied": $applied_index, "committed": $commit_index, "serving": $serving, "voters": $(list "$voters"), "members": $(list "$members"),
  "level": "$level", "levelSince": $level_index, "understands": $(list "$levels")$follows }
JSON
}

case $verb in
  describe)
    lacks=$(parameter lacks) transfer='"transfer", ' join=promote # The features that `shelf serve --lacks` disables.
    [[ $lacks = *leadership-transfer* ]] && transfer=''
    [[ $lacks = *learners* ]] && join=fill
    cat <<JSON
{ "protocol": 1, "system": "shelf", "acknowledges": "quorum", "atomicWrites": true,${lacks:+ \"lacks\": $(list "$lacks"),}
  "verbs": ["observe", "write", "read", "erase", $transfer"raise", "lower", "compare", "backup", "inspect", "seed",
             "add", "$join", "remove", "storages", "wire", "export", "import", "digest", "feed", "cutover", "drop"],
  "storage": { "engines": ["bolt", "journal"], "cutover": "stopped" },
  "releases": { "series": 1, "understands": { "1": ["1"], "2": ["1", "2"], "3": ["2"] } } }
JSON
    ;;
  observe) observe ;;
  write) respond '{"acknowledged":true}' admin put $ROLLGATE_ENTRIES ;; # Unquoted, so that each key and value is an argument.
  read)
    options=()
    [ "$ROLLGATE_STALE" = true ] && options=(--stale)
    lines=$(admin list "${options[@]}" "$ROLLGATE_PREFIX") || { echo "$lines" >&2; exit 3; }
    printf '{"entries":[%s]}\n' "$(paste -sd, <<<"$lines")"
    ;;
  erase) respond '{}' admin delete "$ROLLGATE_PREFIX" ;;
  transfer) respond '{}' admin transfer "$ROLLGATE_TO" ;;
  add) # The new member's peer address comes from settings.parameters.
    respond '{}' admin add "$ROLLGATE_MEMBER" "$(parameter "$ROLLGATE_MEMBER")"
    ;;
  promote | remove) respond '{}' admin "$verb" "$ROLLGATE_MEMBER" ;;
  fill) respond '{}' admin --at "$ROLLGATE_AT" --timeout "${ROLLGATE_WITHIN_MS}ms" fill "$ROLLGATE_ADDRESS" ;;
  inspect)
    output=$("$shelf" inspect --quick="$ROLLGATE_QUICK" "$ROLLGATE_DIRECTORY") || exit 3
    if [ "$ROLLGATE_QUICK" = true ]; then printf '{"format":"%s"}\n' "$output"
    else printf '{"format":"%s","digest":"%s","content":"%s keys"}\n' $output; fi
    ;;
  seed) "$shelf" seed "$ROLLGATE_DIRECTORY" "$ROLLGATE_NODE" "$(parameter "$ROLLGATE_NODE")" && echo '{}' ;;
  compare) # If the request has no log index, the leader chooses one.
    at=${ROLLGATE_AT:-$(admin cut)} || { echo "$at" >&2; exit 3; }
    digest=$(admin digest "$at") || { echo "$digest" >&2; exit 3; }
    printf '{"at":%s,"digest":"%s"}\n' "$at" "${digest#* }"
    ;;
  backup) # The export contains the log index, followed by one line per key.
    admin export >"$ROLLGATE_PATH" || { cat "$ROLLGATE_PATH" >&2; exit 3; }
    printf '{"applied":%s,"content":"%s keys"}\n' "$(head -n 1 "$ROLLGATE_PATH")" "$(($(wc -l <"$ROLLGATE_PATH") - 1))"
    ;;
  raise | lower) respond '{}' admin level "$ROLLGATE_LEVEL" ;;
  storages) # Each output line contains a storage engine and its state.
    lines=$(storage list) || { echo "$lines" >&2; exit 3; }
    printf '{"storages":{%s}}\n' "$(printf '"%s":"%s"\n' $lines | paste -sd,)"
    ;;
  wire)
    wire=$(admin wire) || { echo "$wire" >&2; exit 3; }
    printf '{"wire":"%s"}\n' "$wire"
    ;;
  export)
    at=$(storage export "$ROLLGATE_ENGINE") || { echo "$at" >&2; exit 3; }
    printf '{"at":%s}\n' "$at"
    ;;
  digest) # Prints the log index and the digest. If the request has no index, the node chooses one.
    output=$(storage digest "$ROLLGATE_ENGINE" ${ROLLGATE_AT:-}) || { echo "$output" >&2; exit 3; }
    printf '{"at":%s,"digest":"%s"}\n' $output
    ;;
  import | feed | cutover | drop) respond '{}' storage "$verb" "$ROLLGATE_ENGINE" ${ROLLGATE_AT:-} ;;
  *) echo "unknown verb: $verb" >&2; exit 2 ;;
esac
