# Defines `rpm_siblings NAME`, which prints a package and the installed RPMs that must be upgraded with it.
# These are linked to it, transitively and in either direction, by dependencies on their own exact version. A
# package's dependency on its own `config(NAME)` is ignored.
rpm_siblings() {
  rpm -qa --qf '[%{=NAME} %{=EVR} %{REQUIRENAME} %{REQUIREFLAGS:depflags} %{REQUIREVERSION}\n]' | awk -v name="$1" '
    NF == 5 && $4 == "=" && $5 == $2 && $3 !~ /^config\(/ { sub(/\(.*/, "", $3); dependent[++pairs] = $1; dependency[pairs] = $3 }
    END {
      siblings[name]
      do {
        before = length(siblings)
        for (i = 1; i <= pairs; i++) if (dependent[i] in siblings || dependency[i] in siblings) { siblings[dependent[i]]; siblings[dependency[i]] }
      } while (length(siblings) > before)
      for (sibling in siblings) print sibling
    }
  ' | sort
}
