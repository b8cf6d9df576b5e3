# Two entries change places in one step. Between two renames there would be no data directory, and Patroni would make one.
# https://man7.org/linux/man-pages/man2/rename.2.html (RENAME_EXCHANGE); mv has it since coreutils 9.5.
by_perl() { perl -e '$call = {x86_64 => 316, aarch64 => 276}->{shift()} or exit 1; syscall($call, -100, $ARGV[0], -100, $ARGV[1], 2) == 0 or die "$!\n"' "$(uname -m)" "$@"; }
by_python() { python3 -I -c 'import ctypes, os, sys; a, b = map(os.fsencode, sys.argv[1:]); sys.exit(ctypes.CDLL(None).renameat2(-100, a, -100, b, 2))' "$@"; }
exchange() { mv -T --exchange "$1" "$2" 2>/dev/null || by_perl "$1" "$2" || by_python "$1" "$2"; }
