# Saves an operator's files, such as dumps and scripts, before a copy of a data directory is deleted or overwritten.
# Every location of kept files is reachable as `$data_dir.rollgate-kept-*`, which kept-files.ts lists.
. ./data-files.sh
known_entries="$top_entries|(base/[0-9]+|global)/($database_entries)|base/pgsql_tmp/pgsql_tmp[^/]*|pg_tblspc/[0-9]+|pg_wal/($wal_entries)"

# `is_duplicate FILE ORIGINAL MARKER` succeeds if ORIGINAL starts with the content of FILE, or if FILE has not changed
# since the modification time of MARKER, at which the two were equal.
is_duplicate() {
  if [ -L "$1" ]; then [ "$(readlink "$1")" = "$(readlink "$2")" ]; return; fi
  # ORIGINAL can be a link to FILE.
  [ -f "$2" ] && [ ! "$1" -ef "$2" ] || return
  if [ -e "$3" ] && [ -n "$(find "$1" ! -cnewer "$3")" ]; then return 0; fi
  cmp -s -n "$(stat -c %s "$1")" "$1" "$2"
}

kept_suffix() { date -u +rollgate-kept-%Y%m%dT%H%M%S.%NZ; }
# `list_as_kept PATH SUFFIX`
list_as_kept() { [ -e "${data_dir:?}.$2" ] || ln -s "$1" "$data_dir.$2"; }

# `keep_unknown_files DIRECTORY ORIGINALS [MARKER]` moves every file that is neither a known entry nor a duplicate of
# one in the directory ORIGINALS. The destination is on the same file system if possible.
keep_unknown_files() (
  [ -d "$1" ] || exit 0
  cd -P "$1" || exit
  suffix=$(kept_suffix)
  if [ -w .. ]; then kept_dir=${PWD%.rollgate-other}.$suffix; else kept_dir=$data_dir.$suffix; fi
  # A name with a line break arrives as several lines, for which `mv` fails.
  files=$(LC_ALL=C find . -xdev -regextype posix-extended -regex "\./($known_entries)" -prune -o \( -type f -o -type l \) -print) || exit
  printf '%s\n' "$files" | while IFS= read -r file; do
    if [ -z "$file" ] || is_duplicate "$file" "$2/$file" "${3-}"; then continue; fi
    (umask 077; mkdir -p "$kept_dir/${file%/*}") && list_as_kept "$kept_dir" "$suffix" && mv -T -- "$file" "$kept_dir/$file" || exit
  done || exit
  [ ! -d "$kept_dir" ] || sync -f "$kept_dir"
)
