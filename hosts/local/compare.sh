# `compare TOKEN`: with the latest, whose file is open as 3. The lock ends with the program. 74: it cannot be read; 75: a newer effect
# has begun.
lock_token() {
  if command -v flock >/dev/null; then flock 3
  else perl -e 'use Fcntl ":flock"; open(my $f, "<&=", 3) or exit 1; exit !flock($f, LOCK_EX)'; fi || exit 74
}
compare() {
  lock_token
  read -r seen <&3
  [ "${seen:-0}" -le "$1" ] || exit 75
}
