# What the machine does by itself when nobody has let clients go in time. It goes on until a node takes writes, and looks again
# after that: the primary may be moving in that very moment.
. ./sending.sh
find_primary() {
  # Where clients are is asked first: the side that a migration has left for good does not say that it is closed.
  ask_all; at=$(echo "$table" | awk -v nodes=" $nodes " 'index(nodes, " " $2 " ") { print $2 }' | sort -u)
  for n in $at $nodes; do if takes_writes "$n"; then echo "$n"; return; fi; done
}
seen=0
while [ "$seen" -lt 3 ]; do
  primary=$(find_primary)
  if [ -n "$primary" ] && (tell; [ -z "$(way)" ] && point && let_go && let_alone && [ -z "$silent" ]); then seen=$((seen + 1)); sleep 1; else seen=0; sleep 0.3; fi
done
