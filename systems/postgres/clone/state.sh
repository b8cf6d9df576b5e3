# State files record the inputs and the completed steps of a clone, so that a script can resume after a crash. They are located in
# the working directory `$work`, which the including script sets. Their names are a stored format.
. ../../../shell/flush.sh

fail() { echo "$*" >&2; exit 1; }

# `read_state NAME` prints the value, or nothing if none was written.
read_state() { [ ! -e "${work:?}/$1" ] || cat "$work/$1"; }

# `write_state NAME VALUE` is atomic and durable.
write_state() { printf '%s\n' "$2" >"$work/$1.new" && flush "$work/$1.new" && mv "$work/$1.new" "$work/$1" && flush "$work" || exit; }
