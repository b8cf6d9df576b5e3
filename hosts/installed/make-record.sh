# `$1` a file of the record. Its directory may be one of its own; the last part of it alone is made.
[ -d "${1%/*}" ] || mkdir -m 700 "${1%/*}" || exit 1
