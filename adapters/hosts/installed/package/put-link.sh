# Installs a version by atomically pointing a symbolic link to its directory. Called by directory.ts.
version_dir=$1 temporary_link=$2 link=$3
as_root ln -sfn "$version_dir" "$temporary_link" && as_root mv -fT "$temporary_link" "$link" && sync
