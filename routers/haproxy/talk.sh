# `$1` the socket, `$2` commands with `;` between. Perl is part of every Debian, and HAProxy has no client of its own.
if command -v perl >/dev/null; then
  # Clients may wait for this, and IO::Socket takes longer to load than all the rest.
  exec perl -MSocket -e '
    socket(S, AF_UNIX, SOCK_STREAM, 0) && connect(S, pack_sockaddr_un($ARGV[0])) or die "$ARGV[0]: $!\n";
    select S; $| = 1; print "$ARGV[1]\n"; print STDOUT while <S>
  ' "$1" "$2"
elif command -v socat >/dev/null; then echo "$2" | socat -t 10 - "UNIX-CONNECT:$1"
else echo 'perl or socat must be installed to connect to the HAProxy socket' >&2; exit 1; fi
