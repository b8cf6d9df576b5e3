# To which addresses the names of `$@` lead, as this machine knows them.
for name; do getent ahosts "$name" | awk -v name="$name" '{ print name, $1 }' | sort -u; done
