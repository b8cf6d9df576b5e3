# The entries whose clients are held, whoever has asked for that.
. ./console.sh
tell; paused | sed "s/^$any\$/*/" | sort -u | tr '\n' ' '
