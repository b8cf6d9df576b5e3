import { reviewedNames } from '../reviewed-names.js';

/** A difference in any other setting blocks the plan. https://developer.hashicorp.com/vault/docs/configuration */
export const treatmentOf = reviewedNames({
  // These apply only to the first start, or to the command-line client.
  ignore: 'storage.raft.retry_join* VAULT_ADDR VAULT_CACERT VAULT_TOKEN VAULT_SKIP_VERIFY',
  // An unsealed node has shown that its seal works.
  'per-node': `*api_addr *cluster_addr *redirect_addr pid_file plugin_directory plugin_tmpdir license_path disable_mlock
    storage.raft.path storage.raft.node_id listener.*address listener.*_file listener.unix.* seal.* service_registration.*
    VAULT_*_ADDR VAULT_*_INTERFACE VAULT_RAFT_NODE_ID VAULT_RAFT_PATH VAULT_*SEAL*`,
  note: `log_* VAULT_LOG_* telemetry.* cache_size cluster_name
    storage.raft.performance_multiplier storage.raft.snapshot_* storage.raft.trailing_logs storage.raft.autopilot_*`,
});
