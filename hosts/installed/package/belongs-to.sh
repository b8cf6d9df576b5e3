# Defines `rpm_siblings NAME`, which prints a package and the installed RPMs that must be upgraded with it.
# These are linked to it, transitively and in either direction, by dependencies on their own exact version. A
# package's dependency on its own `config(NAME)` is ignored.
belongs_to() {
  rpm -qa --qf '[%{=NAME} %{=EVR} %{REQUIRENAME} %{REQUIREFLAGS:depflags} %{REQUIREVERSION}\n]' | awk -v name="$1" '
    NF == 5 && $4 == "=" && $5 == $2 && $3 !~ /^config\(/ { sub(/\(.*/, "", $3); one[++pairs] = $1; other[pairs] = $3 }
    END {
      found[name]
      do {
        before = length(found)
        for (i = 1; i <= pairs; i++) if (one[i] in found || other[i] in found) { found[one[i]]; found[other[i]] }
      } while (length(found) > before)
      for (each in found) print each
    }
  ' | sort
}
