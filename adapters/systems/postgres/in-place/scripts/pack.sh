# Defines the sending half of `rsync --hard-links --size-only`, with which the PostgreSQL manual upgrades standbys.
#
# The archive contains the files that pg_upgrade created, and a manifest of those that it transferred from the old
# cluster. Each manifest line has the old path, the new path and the size. The paths come from pg_upgrade's verbose
# output, because inode numbers would reveal them only in link mode. A file that is missing from that output is sent
# in the archive. Like a base backup, the archive omits replication slots and the contents of unlogged relations.
# shellcheck disable=SC2154
pack_for_replicas() (
  cd "$build_dir" || exit
  { printf '\t%s\n' "$fenced_dir" "$build_dir" && find pg_tblspc -type l -printf '%p/\t%l\n'; } >"$work_dir/roots" || exit
  find -L . -mindepth 1 \( -path './pg_replslot/*' -o -path ./pg_upgrade_output.d -o -path './pg_tblspc/*/*' ! -path "./pg_tblspc/*/PG_${to}_*" \) -prune \
    -o ! -path ./pg_wal ! -xtype l -printf '%P %s\n' >"$work_dir/files" || exit
  cd "$work_dir" && : >manifest || exit
  awk '
    function relative(path,  root, rest) {
      gsub(/\/+/, "/", path)
      for (root in roots) {
        rest = substr(path, length(root) + 1)
        if (index(path, root) == 1 && rest ~ /^(base|PG_[0-9_]+)\/[0-9]+\/[0-9]+(_fsm|_vm)?(\.[0-9]+)?$/) return roots[root] rest
      }
    }
    pass == 1 { split($0, field, "\t"); sub(/\/+$/, "", field[2]); roots[field[2] "/"] = field[1] }
    pass == 2 && /^(linking|cloning|copying) "/ { split($0, field, "\""); source[relative(field[4])] = relative(field[2]) }
    pass == 3 && sub(/_init$/, "", $1) { unlogged[$1] = 1 }
    pass == 4 {
      relation = $1; sub(/\.[0-9]+$/, "", relation); sub(/_(fsm|vm)$/, "", relation)
      if (relation in unlogged) next
      if (source[$1] == "") print $1; else print source[$1], $1, $2 >"manifest"
    }
  ' pass=1 roots pass=2 upgrade.log pass=3 files pass=4 files >created || exit
  pack catalog.tar manifest -C "$build_dir" -T "$work_dir/created"
)
