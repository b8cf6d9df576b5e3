# The watchdog action that ends the pause of pause-reads.sh. It waits until the write clients have resumed and the
# load balancer has detected which replicas are back. Arguments 1 to 8 are the settings in common.sh.
read_entries=$9
. ./resume.sh
. ./writable.sh
. ../../shell/watchdog-files.sh
BALANCER_TIMEOUT_MS=20000

# These bodies are subshells, so that a step that exits ends only one attempt.
are_writes_resumed() ( expect_paused_entries; refresh_state; [ -z "$(paused_entries)" ] )
try_resume() ( refresh_state; resume_clients keep-connected || exit 1; restore_login_retry; [ -z "$unresponsive_sockets" ] )
# The load balancer rotates between its servers, so try each address once for every node.
are_reads_served() (
  refresh_state
  for address in $(echo "$entry_states" | awk '{ print $2 }' | sort -u); do
    for _ in $NODE_ADDRESSES; do [ -n "$(server_mode "$address")" ] || exit 1; done
  done
)

until are_writes_resumed; do sleep 0.25; done
manage_only "$read_entries"
deadline_ms=$(($(uptime_ms) + BALANCER_TIMEOUT_MS))
until are_reads_served || [ "$(uptime_ms)" -ge "$deadline_ms" ]; do sleep 0.3; done
until try_resume; do sleep 0.5; done
