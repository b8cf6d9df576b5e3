# Defines the functions that clear a directory to which an operator may have added files. They delete only exact
# copies, and record what remains in `$kept_list`, which outlasts the upgrade. The including script provides state.sh,
# and its first argument is the old data directory.
kept_list=$(readlink -m "$1").rollgate-kept

list_as_kept() { printf '%s\n' "$1" >>"$kept_list" && flush "$kept_list" "${kept_list%/*}/" || exit; }
is_empty() { [ -z "$(ls -A "$1" 2>&1)" ]; }
move_directory() { mv -T "$1" "$2" && flush "${1%/*}/" "${2%/*}/" || exit; }

# `remove_copies DIRECTORY REFERENCE` deletes each file or link that has an identical counterpart in REFERENCE. A file
# that cannot be compared or deleted remains, like any other.
remove_copies() (
  [ -d "$1" ] && [ -d "$2" ] && cd "$1" || exit 0
  find . -xdev \( -type f -o -type l \) -exec sh -c '
    for file; do
      other=$0/$file
      if [ "${file%/*}" -ef "${other%/*}" ]; then continue
      elif [ -L "$file" ]; then [ "$(readlink "$file")" = "$(readlink "$other")" ]
      else [ -f "$other" ] && [ ! -L "$other" ] && cmp -s "$file" "$other"; fi && rm -f "$file"
    done' "$2" {} + || true
)

# Succeeds if nothing remains of the directory.
remove_empty_directories() { if [ -d "$1" ]; then find "$1" -xdev -type d -empty -delete; fi; [ ! -e "$1" ]; }

# Frees the path of a directory. Any remaining files are renamed with it, which takes no time or disk space.
vacate() {
  if remove_empty_directories "$1"; then return; fi
  number=1 kept_prefix=${1%.rollgate-build}.rollgate-kept
  while [ -e "$kept_prefix-$number" ]; do number=$((number + 1)); done
  list_as_kept "$kept_prefix-$number"; move_directory "$1" "$kept_prefix-$number"
}

# Leaves any remaining files at their paths, which a command such as `archive_command` may still use.
remove_or_list() { if is_empty "$1"; then rmdir "$1" || exit; else list_as_kept "$1"; fi; }
