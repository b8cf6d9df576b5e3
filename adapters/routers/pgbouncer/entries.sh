# Parses PgBouncer's configuration files and computes the edits that redirect [databases] entries. Included
# by state.sh. The parser follows `parse_ini_file` in libusual and `parse_database` in PgBouncer's
# `loader.c`: the last duplicate entry wins, and `*` serves any database without an entry.
#
# ROOTS lists the top-level files, one on each line, with three tab-separated fields: the kind, the base
# directory for relative includes, and the path. The kind is `process` for a file that PgBouncer loads, or
# `named` for one from `routing.files`. A named file may be a fragment, so its `*` is used only as a last
# resort.

# Prints the host of HOST:PORT without IPv6 brackets. `set --` serves as a local variable.
host_of() { set -- "${1%:*}"; set -- "${1#[}"; echo "${1%]}"; }

# `parse_config ROOTS MODE ...` is read-only, works with any POSIX awk, and has three modes:
# - `list-entries` prints the declared entries, and `/main-config` if the main configuration file was read.
# - `plan-edits NAMES ADDRESS` prints `change FILE` for each file that must be edited to point the entries to
#   the address, and `blocker ENTRY|/permissions|/syntax REASON` for each problem, separated by tabs.
# - `print-edited NAMES ADDRESS FILE` prints the edited content of the file.
parse_config() {
  # The BEGIN block parses each root into `text[file, line]`, with `entry_at[root, name]` as an entry's
  # location and `conninfo_column[location]` as the column of its connection string. For each requested name, it then
  # edits the entry in every root that declares it, or else `*`.
  set -- "$1" "$2" "${3-}" "${4-}" "${5-}"
  roots=$1 mode=$2 names=$3 host=$(host_of "$4") port=${4##*:} file=$5 LC_ALL=C awk '
function read_lines(file,    line, n) {
  if (file in line_count) return line_count[file] >= 0
  while ((n = (getline line < file)) > 0) text[file, ++line_count[file]] = line
  close(file)
  line_count[file] = n < 0 ? -1 : line_count[file] + 0
  return n == 0
}
# Records the file and line of each entry, following includes.
function parse_file(file, level,    i, rest, key, location) {
  if (level > 10 || !read_lines(file)) { file_error[file] = level > 10 ? "is included more than 10 levels deep" : "is not readable"; return 0 }
  for (i = 1; i <= line_count[file]; i++) {
    rest = text[file, i]; sub(/^[ \t\r\f\v]+/, "", rest)
    while (match(rest, /^\[[^]]*\]/)) {
      section = substr(rest, 2, RLENGTH - 2); if (section == "pgbouncer") read_main_config = 1
      rest = substr(rest, RLENGTH + 1); sub(/^[ \t\r\f\v]+/, "", rest)
    }
    if (rest == "" || rest ~ /^[;#]/) continue
    if (rest ~ /^%include[ \t]/) {
      rest = substr(rest, 10); gsub(/^[ \t]+|[ \t\r\f\v]+$/, "", rest)
      if (!parse_file(rest ~ /^\// ? rest : base_dir "/" rest, level + 1)) return 0
      continue
    }
    if (!match(rest, "^(" quote "[^" quote "]+" quote "|[A-Za-z0-9_.*-]+)[ \t]*=[ \t]*")) {
      file_error[file] = "has a syntax error in line " i
      # After a RELOAD that fails on this error, PgBouncer loses admin_users and rejects all commands.
      if (kind[root] == "process") add_blocker("/syntax", "PgBouncer would not load " file ", which " file_error[file])
      return 0
    }
    if (section != "databases") continue
    key = substr(rest, 1, RLENGTH); sub(/[ \t]*=[ \t]*$/, "", key); gsub(quote, "", key)
    location = file SUBSEP i; entry_at[root, key] = location; declared[key]
    conninfo_column[location] = length(text[file, i]) - length(rest) + RLENGTH + 1
  }
  return 1
}
# Returns the connection string with a new host and port, or an empty string if it is invalid. Sets
# parsed_address to the original HOST:PORT, and host_keys to the number of host keys.
function retarget(conninfo, host, port,    out, key, val, old_host, old_port, port_keys) {
  out = old_host = ""; old_port = 5432; host_keys = port_keys = 0
  while (match(conninfo, /[^ ]/)) {
    out = out substr(conninfo, 1, RSTART - 1); conninfo = substr(conninfo, RSTART)
    if (!match(conninfo, /^[^= ]+ *= */)) return ""
    key = substr(conninfo, 1, RLENGTH); out = out key; sub(/ *= *$/, "", key); conninfo = substr(conninfo, RLENGTH + 1)
    match(conninfo, substr(conninfo, 1, 1) == quote ? "^" quote "([^" quote "]|" quote quote ")*" quote : "^[^ ]+")
    if (RLENGTH < 1) return ""
    val = substr(conninfo, 1, RLENGTH); conninfo = substr(conninfo, RLENGTH + 1)
    if (key == "host") { old_host = val; host_keys++; if (host != "") val = host }
    if (key == "port") { old_port = val; port_keys++; if (port != "") val = port }
    out = out val
  }
  gsub(quote, "", old_host); gsub(quote, "", old_port); parsed_address = old_host ":" old_port
  return out (port != "" && !port_keys ? " port=" port : "")
}
# Computes the edited line of one entry, or records why it cannot be edited.
function edit_entry(name, location,    file_and_line, line, conninfo, trailing_space, edited) {
  split(location, file_and_line, SUBSEP); line = text[file_and_line[1], file_and_line[2]]
  conninfo = substr(line, conninfo_column[location]); trailing_space = match(conninfo, /[ \t\r\f\v]+$/) ? substr(conninfo, RSTART) : ""
  conninfo = substr(conninfo, 1, length(conninfo) - length(trailing_space))
  edited = retarget(conninfo, ENVIRON["host"], ENVIRON["port"])
  if (edited == "") { add_blocker(name, "has invalid syntax in " file_and_line[1]); return }
  if (!host_keys) { add_blocker(name, "has no host= in " file_and_line[1]); return }
  retarget(edited, "", "")
  if (parsed_address != ENVIRON["host"] ":" ENVIRON["port"]) { add_blocker(name, "would still point to " parsed_address " after editing " file_and_line[1]); return }
  edited = substr(line, 1, conninfo_column[location] - 1) edited trailing_space
  if (edited != line) { changed[file_and_line[1]]; new_line[location] = edited }
}
function add_blocker(name, reason) { blockers["blocker\t" name "\t" reason] }
BEGIN {
  quote = sprintf("%c", 39); roots = split(ENVIRON["roots"], line, "\n")
  for (root = 1; root <= roots; root++) {
    split(line[root], part, "\t"); kind[root] = part[1]; base_dir = part[2]; section = "databases"
    parse_file(part[3], 0)
    if (part[1] == "named" && line_count[part[3]] < 0 && ENVIRON["names"] != "") add_blocker("/permissions", part[3] " " file_error[part[3]])
  }
  names = split(ENVIRON["names"], name, " ")
  for (i = 1; i <= names; i++) {
    n = name[i]; found = 0
    for (root = 1; root <= roots; root++) {
      location = (root, n) in entry_at ? n : "*"
      if ((root, location) in entry_at && (location == n || kind[root] == "process")) { edit_entry(n, entry_at[root, location]); found = 1 }
    }
    for (root = 1; root <= roots && !found; root++) if ((root, "*") in entry_at) { edit_entry(n, entry_at[root, "*"]); found = 1 }
    if (found) continue
    for (path in file_error) { add_blocker(n, "was not found: " path " " file_error[path]); found = 1 }
    if (!found) add_blocker(n, "was not found in any configuration file")
  }
  if (ENVIRON["mode"] == "list-entries") { if (read_main_config) print "/main-config"; for (n in declared) if (n !~ / /) print n }
  if (ENVIRON["mode"] == "plan-edits") { for (blocker in blockers) print blocker; for (path in changed) print "change\t" path }
  path = ENVIRON["file"]
  if (ENVIRON["mode"] == "print-edited") for (i = 1; i <= line_count[path]; i++) print (path, i) in new_line ? new_line[path, i] : text[path, i]
}
  '
}
