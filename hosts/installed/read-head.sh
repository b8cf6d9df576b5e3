# The first `$4` bytes of the last file `*$3` in `$2` of the data directory `$1`. 44: there is none.
cd "$1" && cd "$2" || exit 1
last=''; for file in *"$3"; do [ ! -f "$file" ] || last=$file; done
[ -n "$last" ] || exit 44; head -c "$4" "$last"
