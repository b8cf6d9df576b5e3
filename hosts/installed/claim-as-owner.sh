# Checks and advances the fencing token before a script of the SSH user makes a change. The token file
# belongs to the owner of the data, so the check runs as that user. Consumes three arguments
# (`loginClaimArgs` in data-files.ts): the text of claim.sh, the token file and the token. Exits with 75 if
# superseded.
#
# The token increases with each operation, so a stalled worker cannot make a change after another has taken
# over. `as_owner` comes from shell/sudo.sh, and the word `rollgate` only fills `$0`.
as_owner /bin/sh -c "$1" rollgate "$2" "$3" || exit
shift 3
