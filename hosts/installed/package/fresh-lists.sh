# `fresh_lists`: from here on apt knows what its repositories have now, in lists of our own, which go with this script. Those of the
# machine stay as they are.
fresh_lists() {
  own=$(mktemp -d) || return
  trap 'rm -rf "$own"' EXIT
  mkdir -p "$own/lists/partial" "$own/archives/partial"
  printf 'Dir::State::Lists "%s/lists";\nDir::Cache "%s";\nDebug::NoLocking "true";\n' "$own" "$own" >"$own/conf"
  export APT_CONFIG="$own/conf"
  apt-get update -qq
}
