# Prints the release directory `$1` if it exists, or else the copy that try-release.sh downloaded. Prints
# nothing if neither exists. Called by file.ts.
for directory in "$1" "${HOME-}/.cache/rollgate/${1##*/}"; do [ ! -e "$directory" ] || { echo "$directory"; break; }; done
