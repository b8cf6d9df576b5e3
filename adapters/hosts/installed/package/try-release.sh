# Downloads and unpacks a release into the SSH user's cache, so that file.ts can verify it during planning
# without root. Arguments: the URL and the directory name. Prints the resulting path.
release=${HOME-}/.cache/rollgate/$2
if [ ! -e "$release" ]; then
  mkdir -p "${release%/*}" && staging=$(mktemp -d "$release.XXXXXX") && mkdir "$staging/release" || exit 1
  curl -fsSL -o "$staging/archive" "$1" && tar -xzf "$staging/archive" --strip-components=1 -C "$staging/release" &&
    mv -T "$staging/release" "$release"
  rm -rf "$staging"
fi
[ -e "$release" ] && echo "$release"
