# Prints the paused write entries on one line, whether or not rollgate paused them. Called by `waiting` in
# router.ts. console.sh consumes the arguments and defines the functions and `$any`, which stands for `*`.
. ./console.sh
refresh; paused | sed "s/^$any\$/*/" | sort -u | tr '\n' ' '
