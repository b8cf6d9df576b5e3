# Prints those of the addresses after `$3` that the user has no stored password for. With the action `add`, appends
# a line for each address that rollgate's own password file lacks. The role and the password are already escaped.
action=$1 role=$2 password=$3; shift 3
standard_file=$(getent passwd "$(id -un)" | cut -d : -f 6)/.pgpass
file=$standard_file-rollgate
# `host_of ADDRESS COLON` removes the brackets of an IPv6 address, and replaces its colons.
host_of() { printf '%s\n' "${1%:*}" | sed "s/[][]//g; s/:/$2/g"; }
has_line() {
  sed 's/\\:/_/g' "$2" 2>/dev/null | grep -qE "^([*]|$(host_of "$1" _)):([*]|${1##*:}):([*]|postgres):([*]|$role):"
}
umask 077
for address; do
  if has_line "$address" "$file"; then continue; fi
  has_line "$address" "$standard_file" || echo "$address"
  [ "$action" = add ] || continue
  [ -e "$file" ] || [ -w "${file%/*}" ] || { echo "the home directory ${file%/*} of $(id -un) must exist and be writable" >&2; exit 1; }
  if [ -s "$file" ] && [ -n "$(tail -c 1 "$file")" ]; then echo >>"$file"; fi
  touch "$file" && chmod 600 "$file" && printf '%s\n' "$(host_of "$address" '\\:'):${address##*:}:postgres:$role:$password" >>"$file" || exit
done
