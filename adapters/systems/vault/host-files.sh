# Inspects files as the server with the given PID sees them. The other arguments are an action and paths. Each field
# of the output ends with NUL.
#
# - `config` prints the modification time and the text of each file, and of the configuration files in each directory.
# - `read` prints each file.
# - `unreadable` and `unwritable` print the paths that the server could not open. It creates missing log directories.
# - `list` prints the name and size of each file in each directory.
root=/proc/$1/root cwd=/proc/$1/cwd action=$2; shift 2
# The mounts of a process with capabilities are not accessible.
[ -d "$root/" ] || root=''
print_config() { stat -L --printf '%Y\0' "$1" && cat "$1" && printf '\0'; }
for name; do
  case $name in /proc/*) path=$name ;; /*) path=$root$name ;; *) ls "$cwd/" >/dev/null || exit 1; path=$cwd/$name ;; esac
  case $action in
    config)
      [ -d "$path" ] || print_config "$path" || exit 1
      for file in "$path"/*.hcl "$path"/*.json; do [ ! -f "$file" ] || print_config "$file" || exit 1; done
      ;;
    read) cat "$path" || exit 1; printf '\0' ;;
    unreadable) [ -r "$path" ] || printf '%s\0' "$name" ;;
    unwritable)
      slash=
      until [ -e "$path" ]; do path=$(dirname "$path") slash=/; done
      [ -w "$path$slash" ] || printf '%s\0' "$name"
      ;;
    list) [ ! -d "$path" ] || find -L "$path/" -maxdepth 1 -type f -printf '%f/%s\0' || exit 1 ;;
  esac
done
