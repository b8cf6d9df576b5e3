# As `list.sh` has it, what `find` is told to look for in the directory `$1`. 44: it is not there.
cd "$1" 2>/dev/null || exit 44; shift
"$@" -exec sha256sum {} + | sed 's/^/file /'
"$@" '(' -perm -100 -o -perm -010 -o -perm -001 ')' | sed 's/^/executable  /'
