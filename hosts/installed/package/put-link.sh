# Atomically points a symbolic link to another version. Called by directory.ts.
# Arguments, after those of install.sh: the target directory, the temporary link and the link to replace.
. ./install.sh
# shellcheck disable=SC2329 # `run_logged` calls this function.
put_link() { as_root ln -sfn "$1" "$2" && as_root mv -fT "$2" "$3" && sync; }
run_logged put_link "$@"
