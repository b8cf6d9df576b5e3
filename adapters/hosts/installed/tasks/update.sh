# The job that updates packages. It lists the changed and the still outdated packages in `$job/changes`.
# Arguments: the package manager, the packages to hold, the command that completes an interrupted dpkg run, then
# the shell-quoted root commands of the update.
# shellcheck disable=SC2086,SC2154 # The lists are split into words, and run-job.sh sets `$job`.
manager=$1 held_names=$2 repair_command=$3; shift 3
. ./list-packages.sh
# This file lists the holds that rollgate added. If a job is interrupted, the next one releases them.
holds_file=${job%/*}/holds-$(uname -n)

add_holds() {
  existing=$(apt-mark showhold) || return
  for name in $held_names; do
    grep -q "^$name " "$job/before" && ! echo "$existing" | grep -qxF "$name" || continue
    echo "$name" >>"$holds_file" && flush "$holds_file" "${job%/*}" && as_root apt-mark hold "$name" || return
  done
}
release_holds() {
  [ -e "$holds_file" ] || return 0
  while read -r name; do as_root apt-mark unhold "$name" </dev/null >/dev/null || return; done <"$holds_file"
  rm "$holds_file"
}
update() {
  if [ "$manager" = apt ]; then as_root $repair_command && add_holds || return; fi
  for command; do eval "as_root $command" || return; done
}

list_packages "$manager" >"$job/before" || exit
update "$@"; code=$?
release_holds || code=1
list_packages "$manager" >"$job/after"
comm -23 "$job/before" "$job/after" | sed 's/^/removed /' >"$job/changes"
comm -13 "$job/before" "$job/after" | sed 's/^/added /' >>"$job/changes"
if [ "$manager" = apt ]; then apt list --upgradable | sed -n 's,/.*,,p'; else dnf -q -C repoquery --upgrades --qf '%{name}\n'; fi 2>/dev/null |
  sort -u | sed -n 's/^./kept &/p' >>"$job/changes"
rm "$job/before" "$job/after"; exit "$code"
