# Prints the first bytes of the matching file whose name sorts last. Called by `readHead` in data-files.ts.
# Arguments: the data directory, the directory to search, the file name suffix and the number of bytes.
# Exits with 44 if no file matches.
cd "$1" && cd "$2" || exit 1
last=''; for file in *"$3"; do [ ! -f "$file" ] || last=$file; done
[ -n "$last" ] || exit 44; head -c "$4" "$last"
