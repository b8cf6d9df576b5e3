# Prints the facts from which run.ts decides whether rollgate stopped the server: the last complete start or
# stop entry of the journal `$1`, and the modification time of the file `$2`, which the server writes at
# startup.
#
# The journal has one JSON line for each change by rollgate. Its last field, `clock`, is the host's time, so a
# truncated line does not match. A startup after the last stop means that something else started the server.
echo "last $(grep -aE '^\{.*"action":"(stop|start)".*"clock":[0-9]+\}$' "$1" 2>/dev/null | tail -n 1)"
echo "started $(stat -c %Y "$2" 2>/dev/null)"
