# Prints those of the addresses after `$3` that the user's .pgpass file has no line for. With the action `add`,
# appends a line for each. The role and the password are already escaped.
action=$1 role=$2 password=$3; shift 3
file=$(getent passwd "$(id -un)" | cut -d : -f 6)/.pgpass
umask 077
for address; do
  host=${address%:*} port=${address##*:}
  if grep -qsE "^([*]|$host):([*]|$port):([*]|postgres):([*]|$role):" "$file"; then continue; fi
  echo "$address"
  [ "$action" = add ] || continue
  if [ -s "$file" ] && [ -n "$(tail -c 1 "$file")" ]; then echo >>"$file"; fi
  touch "$file" && chmod 600 "$file" && printf '%s\n' "$address:postgres:$role:$password" >>"$file" || exit
done
