# What the user who logs in may not do. `$1` the owner of the data, `$2` where the record would be, then commands of root, each quoted as
# for a shell. It changes nothing, and passwords that sudo remembers do not count. Then follow the rules: what is permitted may still
# need a password.
echo "login $(id -un)"
said=$(as_owner /bin/sh -c true 2>&1) || echo "missing any command as $1"
as_owner test -w "$2" || as_owner test -w "$(dirname "$2")" || echo record
# Of installations, see install.sh.
[ -w "$HOME/.rollgate-lock" ] || { [ ! -e "$HOME/.rollgate-lock" ] && [ -w "$HOME" ]; } || echo "home $HOME"
[ "$(id -u)" != 0 ] || exit 0
shift 2
for command; do eval "sudo -n -k -l $command" >/dev/null 2>&1 || echo "missing $command"; done
echo "said $said" | head -n 1
echo rules
sudo -n -k -ll | cat
