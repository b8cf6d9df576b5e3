# Normalizes the environment before every script (see scripts.ts). Debian omits the sbin directories from the
# PATH of ordinary users. A custom connection command may pass on the worker's TMPDIR, which need not exist
# on the host.
unset TMPDIR; export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
