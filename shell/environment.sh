# Debian's `su` and `sudo` leave the administrators' directories out for others. A command that leads there may bring the worker's
# environment along, whose temporary directory is none there.
unset TMPDIR; export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
