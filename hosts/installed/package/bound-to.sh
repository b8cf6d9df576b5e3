# Prints what is installed and needs exactly the version of the package `$1`.
bound_to() {
  dpkg-query -W -f '${db:Status-Status} ${Package} ${Pre-Depends}, ${Depends}\n' |
    grep -F " $1 (= " | sed -n 's/^installed \([^ ]*\) .*/\1/p'
}
