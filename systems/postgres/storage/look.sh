# What lies on the disks, a line each. `$2` the directory that is wanted, or nothing.
. ./places.sh
echo "$real"
# A storage that is broken says nothing, and can still be left.
checksums_of "$data" || echo
is_there "$1" && echo there || echo elsewhere
if is_cut_over; then echo cut-over; elif [ -d "$work" ]; then echo begun; else echo none; fi
printf '%s\n' "$(read_state wanted)" "$(read_state run)" "$(read_state position)" "$(read_state made)"
