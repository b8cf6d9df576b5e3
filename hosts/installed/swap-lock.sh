# Performs a compare-and-swap on the run lock for data-files.ts. The fencing token file serves as a mutex.
# Arguments: the lock file, the token file, the expected content and the new content. Contents are encoded
# for `printf %b`, and an empty one means no file. Exits with 44 if the content differs.
#
# The run lock is a file that names the run which is working on this node. `lock_token` locks descriptor 3,
# `require_content` performs the comparison, and `flush` calls fsync.
. ../../shell/flush.sh
. ../records/fencing-token.sh
. ./make-state-dir.sh
exec 3<>"$2" && lock_token -w 10 || { echo "could not lock rollgate's state file $2" >&2; exit 1; }
require_content "$1" "$(printf '%b' "$3")"
# Without new content, release the lock.
[ -n "$4" ] || { rm -f "$1" && flush "${1%/*}"; exit; }
rm -f "$1.new" && printf '%b' "$4" >"$1.new" && flush "$1.new" || exit 1
# An existing lock is replaced by a rename. A new lock is created with `ln`, which fails if the file exists.
[ -z "$3" ] || { mv -fT "$1.new" "$1" && flush "${1%/*}"; exit; }
# Workers of earlier releases create the file without locking the token, so an existing one must not be overwritten.
if ln "$1.new" "$1"; then code=0; elif [ -e "$1" ]; then code=44; else code=1; fi
rm -f "$1.new" && flush "${1%/*}" && exit $code
