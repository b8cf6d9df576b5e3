# Prints the facts from which process.ts decides whether rollgate stopped the server: the last complete start or
# stop entry of the journal, and the modification time of a file that the server writes at
# startup.
#
# The journal has one JSON line for each change by rollgate. Its last field, `clock`, is the host's time, so a
# truncated line does not match. A startup after the last stop means that something else started the server.
journal_file=$1 startup_file=$2
echo "last $(grep -aE '^\{.*"action":"(stop|start)".*"clock":[0-9]+\}$' "$journal_file" 2>/dev/null | tail -n 1)"
echo "started $(stat -c %Y "$startup_file" 2>/dev/null)"
