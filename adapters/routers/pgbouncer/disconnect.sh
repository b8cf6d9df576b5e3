# Disconnects the clients of a PgBouncer whose only node is being drained, so that they reconnect to another
# node. The caller has already paused them between transactions. The arguments are the settings in common.sh.
# Called by router.ts.
. ./resume.sh
refresh_state
resume_clients disconnect || die "these PgBouncer entries are still paused: $(paused_entries)"
restore_login_retry; require_all_processes_reached
