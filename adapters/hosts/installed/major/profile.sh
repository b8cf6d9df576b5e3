# Usage: profile.sh save | restore | rewrite SED_ARGUMENT...
# Protects the current user's .bash_profile, which PGDG's server package overwrites. Called by default-tools.ts.
. ../../../shell/flush.sh
profile=$(getent passwd "$(id -un)" | cut -d : -f 6)/.bash_profile
saved=$profile.rollgate
[ -w "$profile" ] && [ -w "${profile%/*}" ] || exit 0
case $1 in
  # After an interrupted installation, only the saved copy has the original text.
  save) [ -e "$saved" ] || { cp "$profile" "$saved.partial" && flush "$saved.partial" && mv "$saved.partial" "$saved"; } ;;
  restore) [ ! -e "$saved" ] || { cat "$saved" >"$profile" && flush "$profile" && rm "$saved"; } ;;
  rewrite) shift; sed -i --follow-symlinks "$@" "$profile" ;;
esac
