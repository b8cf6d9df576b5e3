# Parses PgBouncer's configuration files and computes the edits that redirect [databases] entries. Included
# by console.sh. The parser follows `parse_ini_file` in libusual and `parse_database` in PgBouncer's
# `loader.c`: the last duplicate entry wins, and `*` serves any database without an entry.
#
# `$roots` lists the top-level files, one on each line, with three tab-separated fields: the kind, the base
# directory for relative includes, and the path. The kind is `process` for a file that PgBouncer loads, or
# `named` for one from `routing.files`. A named file may be a fragment, so its `*` is used only as a last
# resort.

# Prints the host of HOST:PORT without IPv6 brackets. `set --` serves as a local variable.
host_of() { set -- "${1%:*}"; set -- "${1#[}"; echo "${1%]}"; }

# `read_files` is read-only, works with any POSIX awk, and has three modes:
# - `own` prints the declared entries, and `/whole` if the main configuration file was read.
# - `changes NAMES ADDRESS` prints `change FILE` for each file that must be edited to point the entries to
#   the address, and `stuck ENTRY REASON` for each blocker, separated by tabs. ENTRY is `-` for a permission
#   problem and `/` for a syntax error.
# - `text NAMES ADDRESS FILE` prints the edited content of the file.
# shellcheck disable=SC2154 # The including script sets `$roots`.
read_files() {
  # The BEGIN block parses each root into `text[file, line]`, with `entry_at[root, name]` as an entry's
  # location and `value[location]` as the column of its connection string. For each requested name, it then
  # edits the entry in every root that declares it, or else `*`. `bad` has the files that could not be parsed.
  want=$1 names=$2 host=$(host_of "$3") port=${3##*:} file=$4 roots=$roots LC_ALL=C awk '
function load(file,    line, n) {
  if (file in size) return size[file] >= 0
  while ((n = (getline line < file)) > 0) text[file, ++size[file]] = line
  close(file)
  size[file] = n < 0 ? -1 : size[file] + 0
  return n == 0
}
# Records the file and line of each entry, following includes. q is a single quote.
function walk(file, level,    i, s, key, location) {
  if (level > 10 || !load(file)) { bad[file] = level > 10 ? "is included more than 10 levels deep" : "is not readable"; return 0 }
  for (i = 1; i <= size[file]; i++) {
    s = text[file, i]; sub(/^[ \t\r\f\v]+/, "", s)
    while (match(s, /^\[[^]]*\]/)) {
      section = substr(s, 2, RLENGTH - 2); if (section == "pgbouncer") whole = 1
      s = substr(s, RLENGTH + 1); sub(/^[ \t\r\f\v]+/, "", s)
    }
    if (s == "" || s ~ /^[;#]/) continue
    if (s ~ /^%include[ \t]/) {
      s = substr(s, 10); gsub(/^[ \t]+|[ \t\r\f\v]+$/, "", s)
      if (!walk(s ~ /^\// ? s : from "/" s, level + 1)) return 0
      continue
    }
    if (!match(s, "^(" q "[^" q "]+" q "|[A-Za-z0-9_.*-]+)[ \t]*=[ \t]*")) {
      bad[file] = "has a syntax error in line " i
      # After a RELOAD that fails on this error, PgBouncer loses admin_users and rejects all commands.
      if (kind[root] == "process") stuck("/", "PgBouncer would not load " file ", which " bad[file])
      return 0
    }
    if (section != "databases") continue
    key = substr(s, 1, RLENGTH); sub(/[ \t]*=[ \t]*$/, "", key); gsub(q, "", key)
    location = file SUBSEP i; entry_at[root, key] = location; declared[key]
    value[location] = length(text[file, i]) - length(s) + RLENGTH + 1
  }
  return 1
}
# Returns the connection string v with a new host and port, or an empty string if it is invalid. Sets address
# to the original HOST:PORT, and hosts to the number of host keys.
function retarget(v, host, port,    out, key, val, h, p, ports) {
  out = h = ""; p = 5432; hosts = ports = 0
  while (match(v, /[^ ]/)) {
    out = out substr(v, 1, RSTART - 1); v = substr(v, RSTART)
    if (!match(v, /^[^= ]+ *= */)) return ""
    key = substr(v, 1, RLENGTH); out = out key; sub(/ *= *$/, "", key); v = substr(v, RLENGTH + 1)
    match(v, substr(v, 1, 1) == q ? "^" q "([^" q "]|" q q ")*" q : "^[^ ]+")
    if (RLENGTH < 1) return ""
    val = substr(v, 1, RLENGTH); v = substr(v, RLENGTH + 1)
    if (key == "host") { h = val; hosts++; if (host != "") val = host }
    if (key == "port") { p = val; ports++; if (port != "") val = port }
    out = out val
  }
  gsub(q, "", h); gsub(q, "", p); address = h ":" p
  return out (port != "" && !ports ? " port=" port : "")
}
# Computes the edited line of one entry, or records why it cannot be edited.
function change(name, location,    at, line, v, end, edited) {
  split(location, at, SUBSEP); line = text[at[1], at[2]]
  v = substr(line, value[location]); end = match(v, /[ \t\r\f\v]+$/) ? substr(v, RSTART) : ""
  v = substr(v, 1, length(v) - length(end))
  edited = retarget(v, ENVIRON["host"], ENVIRON["port"])
  if (edited == "") { stuck(name, "has invalid syntax in " at[1]); return }
  if (!hosts) { stuck(name, "has no host= in " at[1]); return }
  retarget(edited, "", "")
  if (address != ENVIRON["host"] ":" ENVIRON["port"]) { stuck(name, "would still point to " address " after editing " at[1]); return }
  edited = substr(line, 1, value[location] - 1) edited end
  if (edited != line) { changed[at[1]]; new_line[location] = edited }
}
function stuck(name, reason) { blockers["stuck\t" name "\t" reason] }
BEGIN {
  q = sprintf("%c", 39); roots = split(ENVIRON["roots"], line, "\n")
  for (root = 1; root <= roots; root++) {
    split(line[root], part, "\t"); kind[root] = part[1]; from = part[2]; section = "databases"
    walk(part[3], 0)
    if (part[1] == "named" && size[part[3]] < 0 && ENVIRON["names"] != "") stuck("-", part[3] " " bad[part[3]])
  }
  names = split(ENVIRON["names"], name, " ")
  for (i = 1; i <= names; i++) {
    n = name[i]; found = 0
    for (r = 1; r <= roots; r++) {
      location = (r, n) in entry_at ? n : "*"
      if ((r, location) in entry_at && (location == n || kind[r] == "process")) { change(n, entry_at[r, location]); found = 1 }
    }
    for (r = 1; r <= roots && !found; r++) if ((r, "*") in entry_at) { change(n, entry_at[r, "*"]); found = 1 }
    if (found) continue
    for (f in bad) { stuck(n, "was not found: " f " " bad[f]); found = 1 }
    if (!found) stuck(n, "was not found in any configuration file")
  }
  if (ENVIRON["want"] == "own") { if (whole) print "/whole"; for (n in declared) if (n !~ / /) print n }
  if (ENVIRON["want"] == "changes") { for (s in blockers) print s; for (f in changed) print "change\t" f }
  f = ENVIRON["file"]
  if (ENVIRON["want"] == "text") for (i = 1; i <= size[f]; i++) print (f, i) in new_line ? new_line[f, i] : text[f, i]
}
  '
}
