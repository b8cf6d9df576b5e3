# Prints the packages that own a library or an extension of one PostgreSQL major version, for packages.ts.
manager=$1 major=$2
if [ "$manager" = apt ]; then
  dpkg-query -S "/usr/lib/postgresql/$major/lib/*.so" "/usr/share/postgresql/$major/extension/*.control" | sed -n 's/^\([^ :,]*\)[:,].*/\1/p' | sort -u
else
  rpm -qa --qf '[%{=NAME} %{FILENAMES}\n]' "*$major*" | sed -nE "s,^([^ ]+) /usr/pgsql-$major/(lib/.*\\.so|share/extension/.*\\.control)\$,\\1,p" | sort -u
fi
