# Defines `fresh_lists`, which downloads current package lists to a temporary directory and makes apt use them
# for the rest of the script. The host's own lists are not changed, so root is not required. Included by
# read-only checks, such as apt-simulate.sh, because the host's lists may be outdated.
fresh_lists() {
  lists_dir=$(mktemp -d) || return
  trap 'rm -rf "$lists_dir"' EXIT
  mkdir -p "$lists_dir/lists/partial" "$lists_dir/archives/partial"
  printf 'Dir::State::Lists "%s/lists";\nDir::Cache "%s";\nDebug::NoLocking "true";\n' "$lists_dir" "$lists_dir" >"$lists_dir/conf"
  export APT_CONFIG="$lists_dir/conf"
  apt-get update -qq
}
