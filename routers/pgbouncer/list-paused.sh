# Prints the paused write entries on one line, whether or not rollgate paused them. Called by `waiting` in
# router.ts. console.sh consumes the arguments and defines the functions and `$any`, which stands for `*`.
#
# Write entries are the PgBouncer [databases] entries that follow the primary. `refresh` queries the admin
# console of each process, and `paused` prints the names, once for each process.
. ./console.sh
refresh; paused | sed "s/^$any\$/*/" | sort -u | tr '\n' ' '
