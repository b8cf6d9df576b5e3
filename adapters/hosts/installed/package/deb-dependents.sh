# Defines `deb_dependents NAME`, which prints the installed Debian packages that require the exact version of
# a package, and must therefore be upgraded with it. Used by apt.ts, apt-versions.sh and find-installation.sh.
deb_dependents() {
  dpkg-query -W -f '${db:Status-Status} ${Package} ${Pre-Depends}, ${Depends}\n' |
    grep -F " $1 (= " | sed -n 's/^installed \([^ ]*\) .*/\1/p'
}
