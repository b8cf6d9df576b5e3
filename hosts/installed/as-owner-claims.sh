# Before a change by whoever logs in: `$1` is the text of `claim.sh`, `$2` and `$3` are for it.
as_owner /bin/sh -c "$1" rollgate "$2" "$3" || exit
shift 3
