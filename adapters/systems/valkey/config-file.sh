# Changes a server's configuration file for config-file.ts. The arguments are the file and one of these actions:
#
# - `set PATTERN NAME VALUE` replaces the directives that match PATTERN, or removes them if VALUE is empty.
# - `check` fails unless the file can be replaced.
# - `next` prints the path of the file's text after any pending `restore`.
# - `save PRIMARY` copies the file before a switchover from the node PRIMARY.
# - `restore PRIMARY` puts that copy back if the file was rewritten, and PRIMARY is now another node. If the file was
#   changed later than Sentinel would have done so, it is left alone, and the path of the copy is printed.
. ../../shell/flush.sh
set -eu
umask 077
export LC_ALL=C
file=$1 action=$2; shift 2
# The leading dot keeps these files out of an `include` with a wildcard.
prefix=${file%/*}/.${file##*/}.rollgate
saved=$prefix-saved marker=$prefix-switchover temporary=$prefix-$$
trap 'rm -f "$temporary"' EXIT

set_directive() {
  directive="^[ \t]*($2)[ \t]"
  current=$(sed -nE "s/$directive//Ip" "$1" | tail -n 1 | tr -d "\"'\r" | awk '{ $1 = $1 } tolower($0) != "no one"')
  [ "$current" != "$4" ] || return 0
  target=$(readlink -f "$1")
  # Like the server, replace a symbolic link whose target cannot be replaced.
  [ -w "${target%/*}/" ] || target=$1
  temporary=${target%/*}/.rollgate-$$
  cp -aL "$target" "$temporary"; chmod u+w "$temporary"
  line=${4:+$3 $4} awk -v directive="$directive" "$replace_lines" "$target" >"$temporary"
  chmod --reference="$target" "$temporary"; flush "$temporary"
  mv -f "$temporary" "$target"; flush "${target%/*}/"
}
replace_lines='function put() { if (ENVIRON["line"] != "" && !count++) print ENVIRON["line"] }'
# shellcheck disable=SC2016
replace_lines="$replace_lines"' tolower($0) ~ directive { put(); next } { print } END { put() }'

restore() {
  # `CONFIG REWRITE` always writes `dir` in this form.
  if [ "$(cat "$marker")" = "$1" ] || cmp -s "$file" "$saved" || ! grep -q '^dir "' "$file"; then
    rm -f "$saved"
  elif [ -n "$(find -L "$file" -newer "$marker")" ]; then
    mv -f "$saved" "$prefix-original"; echo "$prefix-original"
  else
    # An edit during the switchover cannot be distinguished from the rewrite, so the replaced text is kept.
    cat "$file" >"$prefix-rewritten"; flush "$prefix-rewritten"; mv -f "$saved" "$file"
  fi
}

[ -r "$file" ] || { echo "$file is not readable" >&2; exit 1; }
case $action in
  set)
    if [ -e "$saved" ]; then set_directive "$saved" "$@"; fi
    set_directive "$file" "$@"
    ;;
  check) cat "$file" >"$temporary" ;;
  next) if [ -e "$saved" ] && [ -z "$(find -L "$file" -newer "$marker")" ]; then echo "$saved"; else echo "$file"; fi ;;
  save)
    echo "$1" >"$marker"; touch -d '5 minutes' "$marker"
    cp -a "$file" "$temporary"; flush "$marker" "$temporary"; mv -f "$temporary" "$saved"; flush "${file%/*}/"
    ;;
  restore)
    [ -e "$marker" ] || exit 0
    if [ -e "$saved" ]; then restore "$1"; fi
    flush "${file%/*}/"; rm "$marker"
    ;;
esac
