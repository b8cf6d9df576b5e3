# Run the program `$2` of the directory `$1`, which may be the one that its programs are in, with what follows.
place=$1 name=$2; shift 2
for program in "$place/$name" "$place/${name##*/}"; do [ ! -e "$program" ] || exec timeout 10 "$program" "$@"; done
