# Sends the semicolon-separated commands `$2` to the HAProxy socket `$1`, and prints the response. Used by
# router.ts and its watchdog. HAProxy ships no client, but every Debian system has Perl.
if command -v perl >/dev/null; then
  # Clients may be paused, so avoid IO::Socket, which takes longer to load than the whole request.
  exec perl -MSocket -e '
    socket(S, AF_UNIX, SOCK_STREAM, 0) && connect(S, pack_sockaddr_un($ARGV[0])) or die "$ARGV[0]: $!\n";
    select S; $| = 1; print "$ARGV[1]\n"; print STDOUT while <S>
  ' "$1" "$2"
elif command -v socat >/dev/null; then echo "$2" | socat -t 10 - "UNIX-CONNECT:$1"
else echo 'perl or socat must be installed to connect to the HAProxy socket' >&2; exit 1; fi
