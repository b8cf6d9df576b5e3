# Checks the SSH user's permissions for `checkPermissions`. It is read-only and ignores cached sudo
# passwords.
# Arguments: the owner of the data, rollgate's state directory, then shell-quoted root commands. Output
# lines:
# - `login USER`: the SSH user.
# - `missing COMMAND`: a command that sudo does not permit.
# - `record` or `home PATH`: the state directory or the home directory is not writable.
# - `said MESSAGE`: sudo's error when switching to the owner.
# - `rules`, followed by the output of `sudo -ll`, because a permitted command may still need a password.
#
# `as_owner` (shell/sudo.sh) runs a command as the owner of the data.
echo "login $(id -un)"
sudo_error=$(as_owner /bin/sh -c true 2>&1) || echo "missing any command as $1"
# The state directory is created on first use, so a writable parent is sufficient.
as_owner test -w "$2" || as_owner test -w "$(dirname "$2")" || echo record
# package/install.sh needs this lock file.
[ -w "$HOME/.rollgate-lock" ] || { [ ! -e "$HOME/.rollgate-lock" ] && [ -w "$HOME" ]; } || echo "home $HOME"
[ "$(id -u)" != 0 ] || exit 0
shift 2
# `sudo -l COMMAND` tests the permission without running the command. `eval` removes the quoting.
for command; do eval "sudo -n -k -l $command" >/dev/null 2>&1 || echo "missing $command"; done
echo "said $sudo_error" | head -n 1
echo rules
# The pipe keeps sudo from wrapping lines.
sudo -n -k -ll | cat
