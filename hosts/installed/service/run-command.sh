# What it starts must not hold the connection open.
log=$(mktemp) || exit 1
"$@" >"$log" 2>&1; code=$?
tail -n 20 "$log"; rm -f "$log"; [ $code = 0 ]
