# `flush PATH...` calls fsync(2) on files and directories. GNU `sync PATH` does that, but uutils (Ubuntu 25.10 and later) flushes every
# file system instead. Its `sync -d` is no substitute: fdatasync(2) on a directory does not have to persist a rename.
flush() {
  case ${sync_version=$(sync --version 2>/dev/null)} in
    *uutils*) flush_without_gnu "$@" ;;
    *) sync "$@" ;;
  esac
}
# Debian and Ubuntu always have this Perl module. Without it, flush only the file systems that contain the paths.
flush_without_gnu() {
  perl -MIO::Handle -e 1 2>/dev/null || { sync -f "$@"; return; }
  perl -MIO::Handle -e 'for (@ARGV) { my $f; open($f, "<", $_) && $f->sync or warn("cannot flush $_: $!\n"), exit 1 }' -- "$@"
}
# `flush_listed COMMAND...` flushes the paths that the command prints, one on each line.
flush_listed() {
  listed=$("$@") || return
  [ -z "$listed" ] || printf '%s\n' "$listed" | while IFS= read -r path; do flush "$path" || exit; done
}
