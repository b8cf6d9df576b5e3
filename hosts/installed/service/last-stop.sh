# `$1` the journal, `$2` what is written when the node starts. A line that was cut off tells nothing.
echo "last $(grep -aE '^\{.*"action":"(stop|start)".*"clock":[0-9]+\}$' "$1" 2>/dev/null | tail -n 1)"
echo "started $(stat -c %Y "$2" 2>/dev/null)"
