# What the unit `$1` gives its program, with a zero byte after each word: as systemctl shows it, then of each file of its
# environment the path, when it was changed (empty: that is not seen), its text, and whether that could be read.
shown=$(systemctl show -p ExecStart -p Environment -p EnvironmentFiles -p UnitFileState "$1") || exit
printf '%s\0' "$shown"
printf '%s\n' "$shown" | sed -n 's/^EnvironmentFiles=\(.*\) (ignore_errors=.*)$/\1/p' | while IFS= read -r pattern; do
  IFS=
  for file in $pattern; do
    if [ -x "${file%/*}/" ] && ! [ -e "$file" ]; then continue; fi
    printf '%s\0%s\0' "$file" "$(stat -Lc %Y "$file" 2>/dev/null)"
    { cat "$file" || as_owner cat "$file"; } </dev/null 2>/dev/null && printf '\0yes\0' || printf '\0no\0'
  done
done
