# Stop the second server, and print the first position at which its storage can be read.
. ./shadow.sh
stop_server "$other"
control_value "$bin" "$other" 'Minimum recovery ending location'
