# What a server without data would start with, a line each: https://www.postgresql.org/docs/17/app-postgres.html (-C)
# `$1` its program, `$2` its postgresql.conf, then the names. Its postgresql.auto.conf comes on the input.
program=$1 file=$2; shift 2
place=$(mktemp -d) || exit
trap 'rm -rf "$place"' EXIT
cat >"$place/postgresql.auto.conf"
for name; do
  [ "$name" = data_directory ] && data='' || data=--data_directory=$place
  "$program" -C "$name" -D "${file%/*}" "--config_file=$file" ${data:+"$data"} || exit
done
