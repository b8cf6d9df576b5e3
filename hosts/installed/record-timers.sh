# Appends the timers in `$2` to the record `$1`.
. ../../shell/flush.sh
for unit in $2; do echo "$unit"; done >>"$1" && flush "$1"
