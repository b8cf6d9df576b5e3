# Included by the other Patroni scripts. Finds the running Patroni that manages the data directory $1, or
# exits with 1.
#
# Sets `$data` and `$config` (Patroni's configuration path), and defines `ctl`, which runs patronictl with
# that Patroni's configuration and environment. The worker therefore does not have to send credentials.
# https://patroni.readthedocs.io/en/latest/patronictl.html
data=$1 config=''
# Succeeds if the configuration $1 names this data directory. Whole paths are compared, because clusters can
# share a prefix.
names_data_dir() {
  grep -rhs data_dir "$1" | tr -d '[:blank:]\042\047' | sed 's/.*data_dir://; s/[,}#].*//; s,/*$,,' | grep -qxF -- "$data"
}
# Use a single grep, because the server has one process per client.
# shellcheck disable=SC2013 # These paths have no blanks.
for cmdline in $(grep -lsa patroni /proc/[0-9]*/cmdline); do
  [ -O "$cmdline" ] || continue
  # Skip PostgreSQL processes, whose titles contain client-controlled text that can include line breaks.
  case $(readlink "${cmdline%cmdline}exe") in */postgres | */postgres' (deleted)') continue ;; esac
  arguments=$(tr '\n\0' '?\n' <"$cmdline" 2>/dev/null)
  executable=$(echo "$arguments" | grep -m 1 -E '(^|/)patroni$') || continue
  config=$(echo "$arguments" | tail -n 1)
  # The systemd unit may pass settings, especially credentials, through Environment= and EnvironmentFile=.
  environment=$(tr '\n\0' '?\n' <"${cmdline%cmdline}environ" | grep '^PATRONI_[A-Z0-9_]*=')
  if names_data_dir "$config" || printf '%s\n' "$environment" | grep -qxF -- "PATRONI_POSTGRESQL_DATA_DIR=$data"; then break; fi
  config=
done
[ -n "$config" ] || { echo "no running Patroni process manages $data" >&2; exit 1; }
# Quote each NAME=value line and export it.
eval "$(printf '%s\n' "$environment" | sed "s/'/'\\\\''/g; s/=/='/; s/^P.*/export &'/")"
[ -x "${executable}ctl" ] && executable=${executable}ctl || executable=patronictl
ctl() { "$executable" -c "$config" "$@" </dev/null; }
