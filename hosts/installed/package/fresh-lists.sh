# Defines `fresh_lists`, which downloads current package lists to a temporary directory and makes apt use
# them for the rest of the script. The host's own lists are not changed, so root is not required.
fresh_lists() {
  own=$(mktemp -d) || return
  trap 'rm -rf "$own"' EXIT
  mkdir -p "$own/lists/partial" "$own/archives/partial"
  printf 'Dir::State::Lists "%s/lists";\nDir::Cache "%s";\nDebug::NoLocking "true";\n' "$own" "$own" >"$own/conf"
  export APT_CONFIG="$own/conf"
  apt-get update -qq
}
