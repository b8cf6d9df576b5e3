# Gets a release for whoever looks at it before a run: `$1` its address, `$2` the name of its directory. Prints where it is.
release=$HOME/.cache/rollgate/$2
if [ ! -e "$release" ]; then
  mkdir -p "${release%/*}" && made=$(mktemp -d "$release.XXXXXX") && mkdir "$made/release" || exit 1
  curl -fsSL -o "$made/archive" "$1" && tar -xzf "$made/archive" --strip-components=1 -C "$made/release" &&
    mv -T "$made/release" "$release"
  rm -rf "$made"
fi
[ -e "$release" ] && echo "$release"
