# `$1` the record, then the timers. Whoever the data belongs to writes the record, and does not choose what root starts.
record=$1; shift
as_owner test -e "$record" || exit 0
for unit; do ! as_owner grep -qxF "$unit" "$record" || as_root systemctl start "$unit" || exit; done
as_owner rm -f "$record"
