# Runs the script `$2` as root, and answers a sudo prompt with the password `$1`. Both are passed on standard
# input, so that neither appears in the process list or in the sudo log.
if [ "$(id -u)" = 0 ]; then printf '%s\n' "$2" | /bin/sh; exit; fi
# If sudo does not prompt, the password is still unread, so the root shell skips to the separator.
printf '%s\n' "$1" rollgate-script "$2" |
  sudo -S -k -p '' /bin/sh -c 'while read -r line && [ "$line" != rollgate-script ]; do :; done; exec /bin/sh'
