# Prints the facts from which run.ts decides whether rollgate stopped the server: the last complete start or
# stop entry of the journal `$1`, and the modification time of the file `$2`, which the server writes at
# startup.
echo "last $(grep -aE '^\{.*"action":"(stop|start)".*"clock":[0-9]+\}$' "$1" 2>/dev/null | tail -n 1)"
echo "started $(stat -c %Y "$2" 2>/dev/null)"
