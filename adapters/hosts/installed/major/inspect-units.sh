# Inspects the units of both versions for units.ts. Read-only. The remaining arguments are paths of the old version.
# Prints `file PATH` for each file of the old unit, `mentions PATH` if the file contains one of the paths, `link PATH`
# if it is a symbolic link, and `taken` if the new unit is running or enabled.
old_unit=$1 new_unit=$2; shift 2
files=$(systemctl show -p FragmentPath -p DropInPaths -p EnvironmentFiles --value "$old_unit") || exit
for file in $files; do
  echo "file $file"
  [ ! -L "$file" ] || echo "link $file"
  for path; do if grep -sv '^ *#' "$file" | grep -qF "$path"; then echo "mentions $file"; fi; done
done
if systemctl show -p ActiveState -p UnitFileState --value "$new_unit" | grep -qxE 'active|activating|enabled'; then echo taken; fi
