# Included by cut-over.sh and inspect.sh. `exchange PATH PATH` swaps two directory entries atomically. With
# two renames, the data directory would briefly be missing, and Patroni would create a new one.
#
# `mv --exchange` requires coreutils 9.5, so the fallbacks call renameat2 (system call 316 or 276) with
# AT_FDCWD (-100) and RENAME_EXCHANGE (2). https://man7.org/linux/man-pages/man2/rename.2.html
by_perl() { perl -e '$call = {x86_64 => 316, aarch64 => 276}->{shift()} or exit 1; syscall($call, -100, $ARGV[0], -100, $ARGV[1], 2) == 0 or die "$!\n"' "$(uname -m)" "$@"; }
by_python() { python3 -I -c 'import ctypes, os, sys; a, b = map(os.fsencode, sys.argv[1:]); sys.exit(ctypes.CDLL(None).renameat2(-100, a, -100, b, 2))' "$@"; }
exchange() { mv -T --exchange "$1" "$2" 2>/dev/null || by_perl "$1" "$2" || by_python "$1" "$2"; }
