# Gives the account `$login` its sudo rules and groups, and creates the account if necessary. Runs as root. The
# action `check` only validates the rules and prints the pending changes: `account`, `group NAME` and `rules`.
action=$1 login=$2 admin=$3 file=$4 rules=$5; shift 5
set -e
home_of() { getent passwd "$1" | cut -d : -f 6; }

if [ -n "$rules" ]; then printf '%s' "$rules" | visudo -cf - >&2; fi

if ! id "$login" >/dev/null 2>&1; then
  keys=$(cat "$(home_of "$admin")/.ssh/authorized_keys")
  echo account
  if [ "$action" = apply ]; then
    # Without PAM, sshd rejects a locked account. `*` matches no password but does not lock the account.
    useradd -m -s /bin/sh -p '*' "$login"
    # shellcheck disable=SC2016 # The inner shell expands the argument.
    printf '%s\n' "$keys" |
      runuser -u "$login" -- /bin/sh -c 'umask 077; mkdir -p "$1" && cat >>"$1/authorized_keys"' - "$(home_of "$login")/.ssh"
  fi
fi

for group; do
  if id -nG "$login" 2>/dev/null | tr ' ' '\n' | grep -qxF "$group"; then continue; fi
  echo "group $group"
  if [ "$action" = apply ]; then usermod -aG "$group" "$login"; fi
done

if [ -z "$rules" ] || printf '%s' "$rules" | cmp -s - "$file"; then exit 0; fi
echo rules
if [ "$action" = apply ]; then
  # sudo ignores file names that contain a dot, so it never reads a partial file.
  temporary=$(mktemp "$file.XXXXXX")
  trap 'rm -f "$temporary"' EXIT
  printf '%s' "$rules" >"$temporary"
  chmod 440 "$temporary"
  sync "$temporary"
  mv -f "$temporary" "$file"
fi
