# Downloads and unpacks a release into the SSH user's cache, so that file.ts can verify it during planning
# without root. Arguments: the URL and the directory name. Prints the resulting path.
release=$HOME/.cache/rollgate/$2
if [ ! -e "$release" ]; then
  mkdir -p "${release%/*}" && made=$(mktemp -d "$release.XXXXXX") && mkdir "$made/release" || exit 1
  curl -fsSL -o "$made/archive" "$1" && tar -xzf "$made/archive" --strip-components=1 -C "$made/release" &&
    mv -T "$made/release" "$release"
  rm -rf "$made"
fi
[ -e "$release" ] && echo "$release"
