# Usage: isolate.sh COMMAND...
#
# Executes a command under a seccomp filter with which neither it nor its children can open a connection or send a
# datagram. Unlike a network namespace, the filter also covers Unix sockets, needs no privileges, and lets clients
# connect with their real addresses, so pg_hba.conf applies. https://man7.org/linux/man-pages/man2/seccomp.2.html
case $(uname -m) in
  x86_64) arch=$((0xC000003E)) prctl=157 connect=42 socket=41 ;;
  aarch64) arch=$((0xC00000B7)) prctl=167 connect=203 socket=198 ;;
  *) echo "the architecture $(uname -m) is not supported" >&2; exit 1 ;;
esac
load=32 equals=21 and=84 return=6 allow=$((0x7FFF0000)) eperm=$((0x50001)) sock_dgram=2
# An instruction has an operation, the distances to jump if true and if false, and an operand. The offsets 4, 0 and 24
# have the architecture, the system call and its second argument.
filter="$load 0 0 4  $equals 0 7 $arch
  $load 0 0 0  $equals 5 0 $connect  $equals 0 3 $socket
  $load 0 0 24  $and 0 0 15  $equals 1 0 $sock_dgram
  $return 0 0 $allow  $return 0 0 $eperm"
# 38 is PR_SET_NO_NEW_PRIVS, and 22 is PR_SET_SECCOMP.
if command -v perl >/dev/null; then
  exec perl -e '$prctl = shift; $filter = pack "(SCCL)*", split " ", shift; $program = pack "Sx6P", 10, $filter;
    (syscall($prctl + 0, 38, 1, 0, 0, 0) || syscall($prctl + 0, 22, 2, $program, 0, 0)) and die "seccomp failed: $!\n";
    exec { $ARGV[0] } @ARGV; die "$!\n"' "$prctl" "$filter" "$@"
fi
exec python3 -c 'import ctypes, os, struct, sys
prctl, n = ctypes.CDLL(None).prctl, ctypes.c_ulong
code = ctypes.create_string_buffer(struct.pack("HBBI" * 10, *map(int, sys.argv[1].split())))
if prctl(38, n(1), n(0), n(0), n(0)) or prctl(22, n(2), struct.pack("HP", 10, ctypes.addressof(code))): sys.exit("seccomp failed")
os.execvp(sys.argv[2], sys.argv[2:])' "$filter" "$@"
