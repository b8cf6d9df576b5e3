# State files record the inputs and the completed steps of an operation, so that a script can resume after a
# crash.
. ../../../shell/flush.sh

fail() { echo "$*" >&2; exit 1; }

# `read_state FILE` prints the value, or nothing if none was written.
read_state() { if [ -e "${1:?}" ]; then cat "$1"; fi; }
has_state() { [ -n "$(read_state "$1")" ]; }

# `write_state FILE VALUE` is atomic and durable, and exits on failure.
write_state() { printf '%s\n' "$2" >"${1:?}.new" && flush "$1.new" && mv "$1.new" "$1" && flush "${1%/*}" || exit; }
