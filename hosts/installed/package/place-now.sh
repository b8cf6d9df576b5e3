# Where the release of the directory `$1` is: there, or where `try-release.sh` has it; nothing where it is at neither.
for place in "$1" "$HOME/.cache/rollgate/${1##*/}"; do [ ! -e "$place" ] || { echo "$place"; break; }; done
