# What is known on this machine, a line each. `$2` and `$3`: what is to be noted first, if the machine is marked.
. ./work.sh
[ $# -eq 0 ] || [ -z "$(read_state mark)" ] || write_state "$1" "$2"
echo "data $(whose_data)"
for name in mark copied attempted position promoted identity logins whole condemned; do [ ! -e "$work/$name" ] || echo "$name $(read_state "$name")"; done
