# Usage: inspect.sh DATA_DIRECTORY NEW_DIRECTORY
#
# Checks that this host can create a second copy of a PostgreSQL data directory, and later swap it in by renaming
# `$path_to_swap`. The copy goes into NEW_DIRECTORY, or next to the current data if that argument is empty.
# Each problem is printed as `keyword detail`, which inspect.ts turns into a message.
data_dir=$1 requested_dir=$2
. ./layout.sh
. ./exchange.sh
. ../../../shell/survives-logout.sh
new_copy=$(new_copy_path_for "$requested_dir") path_to_swap=$(swap_path_for "$requested_dir")

# 1. The host must be able to run the copy as a background job.
for name in postgres psql pg_basebackup pg_verifybackup pg_checksums pg_controldata pg_waldump; do
  [ -x "$bin_dir/$name" ] || echo "missing_binary $bin_dir/$name"
done
for name in flock setsid cmp od; do command -v "$name" >/dev/null || echo "missing_binary $name"; done
survives_logout || echo 'jobs_killed_at_logout KillUserProcesses'

# 2. The current data must be one readable directory that can be renamed. Field 5 of mountinfo is the mount point.
find "$real_data_dir/pg_wal" "$real_data_dir/pg_tblspc" "$real_data_dir/base" -maxdepth 1 -type l -printf 'external_data %p, a link to %l\n'
awk -v data="$real_data_dir" 'index($5, data "/") == 1 { print "external_data " $5 ", a mount point" }' /proc/self/mountinfo
# A mount point cannot be renamed, although a link to it can.
if [ ! -L "$path_to_swap" ]; then awk -v data="$real_data_dir" '$5 == data { print "mount_point " data; exit }' /proc/self/mountinfo; fi
find "$real_data_dir" -maxdepth 2 ! -type l ! -readable ! -user "$(id -u)" -printf 'unreadable %p\n' -quit
# If the swap replaces a link, no setting may refer to the link's current target.
if [ -L "$data_dir" ] && [ "$path_to_swap" = "$data_dir" ]; then echo "abandoned_link_target $real_data_dir"; fi
[ -w "${data_dir%/*}/" ] || echo "not_writable ${data_dir%/*}"

# 3. The file system must be able to swap a directory and a link atomically.
if test_dir=$(mktemp -d "$path_to_swap.rollgate-trial.XXXXXX"); then
  mkdir "$test_dir/a" && ln -s nowhere "$test_dir/b" && exchange "$test_dir/a" "$test_dir/b" || echo "no_atomic_swap ${path_to_swap%/*}"
  rm -r "$test_dir"
else echo "not_writable ${path_to_swap%/*}"; fi

# 4. The new location must be unused and writable. An earlier attempt's copy will be removed, so it counts as free space.
case $(readlink -m "$new_copy")/ in "$real_data_dir"/*) echo "inside_data_dir $new_copy" ;; esac
is_from_earlier_attempt() { is_change_started && [ -d "$inactive_copy" ] && [ "$(readlink -f "$inactive_copy")" = "$(readlink -f "$1")" ]; }
reclaimable_kib=0
if is_from_earlier_attempt "$new_copy"; then reclaimable_kib=$(du -sk "$inactive_copy/" | cut -f 1)
elif [ -e "$new_copy" ] && [ -n "$(ls -A "$new_copy")" ]; then echo "occupied $new_copy"
elif ! is_change_started && [ -e "$path_to_swap.rollgate-other" ]; then echo "occupied $path_to_swap.rollgate-other"; fi
nearest_existing=$new_copy; until [ -e "$nearest_existing" ]; do nearest_existing=$(dirname "$nearest_existing"); done
if [ ! -d "$nearest_existing" ] || [ ! -w "$nearest_existing" ]; then echo "not_writable $new_copy"
elif [ "$nearest_existing" = "$new_copy" ] && [ ! -O "$new_copy" ]; then echo "not_writable $new_copy"; fi

# 5. Its disk must have space for the data plus 10% and 64 MiB.
required_mib=$(($(du -sk "$real_data_dir" | cut -f 1) * 11 / 10 / 1024 + 64))
free_mib=$((($(df -k --output=avail "$nearest_existing" | tail -n 1) + reclaimable_kib) / 1024))
[ "$free_mib" -ge "$required_mib" ] || echo "insufficient_space $free_mib MiB free at $nearest_existing, $required_mib MiB required"
