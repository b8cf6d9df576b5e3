# Performs a compare-and-swap on the lock file that names the run which is working on this node. Contents are
# encoded for `printf %b`, and an empty one means no file. Exits with 44 if the content is not the expected one.
lock_file=$1 token_file=$2 expected_content=$3 new_content=$4
. ../../shell/flush.sh
. ./claim.sh
state_dir=${lock_file%/*} temporary=$lock_file.new
ensure_parent_dir "$lock_file"
# The fencing token file serves as a mutex.
lock_token_file "$token_file"
require_content "$lock_file" "$(printf '%b' "$expected_content")"

if [ -z "$new_content" ]; then rm -f "$lock_file" && flush "$state_dir"; exit; fi
rm -f "$temporary" && printf '%b' "$new_content" >"$temporary" && flush "$temporary" || exit 1
if [ -n "$expected_content" ]; then mv -fT "$temporary" "$lock_file" && flush "$state_dir"; exit; fi
# Workers of earlier releases create the file without the mutex, so use `ln`, which never overwrites.
if ln "$temporary" "$lock_file"; then code=0; elif [ -e "$lock_file" ]; then code=44; else code=1; fi
rm -f "$temporary" && flush "$state_dir" && exit $code
