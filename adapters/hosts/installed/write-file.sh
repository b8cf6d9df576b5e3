# Atomically replaces a file, which is group-readable if the directory has mode 750. The content is encoded
# for `printf %b`. Runs inside change.sh, which provides `flush` (fsync) and `record_change` (a journal
# entry). data-files.ts uses it so that a crash cannot leave a partial file.
directory=$1 file=$1/$2 content=$3
temporary=${file%/*}/.${file##*/}.rollgate-tmp
# PostgreSQL uses the same rule for its own files (`initdb --allow-group-access`).
if [ "$(stat -c %a "$directory")" = 750 ]; then mode=640; else mode=600; fi
umask 077
rm -f "$temporary" && printf '%b' "$content" >"$temporary" && chmod "$mode" "$temporary" && flush "$temporary" || exit
mv -fT "$temporary" "$file" && flush "${file%/*}" && record_change
