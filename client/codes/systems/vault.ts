import type { Codes } from '../explanation.js';

export const vaultCodes = {
  VAULT_STORAGE: {
    means: 'A Vault node does not use integrated storage (Raft).',
    help: 'Migrate the cluster with `vault operator migrate`, or upgrade it manually.',
  },
  VAULT_POLICY: {
    accept: 'policy/NAME',
    means:
      'A stored ACL policy repeats an attribute. Vault 1.21 and later fail every request of a token that has this policy.',
    help: 'Remove the repetition, and store the policy again with `vault policy write`.',
  },
  VAULT_MEMBERS: {
    means: 'The number of Raft members differs from the number of nodes in the cluster file.',
    help: 'Compare the file with `vault operator raft list-peers`. Add the missing nodes, or remove obsolete members with `vault operator raft remove-peer`.',
  },
  VAULT_REDACTED: {
    means:
      'A listener sets `redact_version`. A standby then hides its version even from requests with a token.',
    help: 'Add a listener without `redact_version` that the workers can reach, restart the node, and use its address in the cluster file.',
  },
  VAULT_AUTOPILOT: {
    means:
      'Autopilot reports a Raft member as unhealthy or as a non-voter. This state is normal for several seconds after a restart or an election.',
    help: 'Check the member with `vault operator raft autopilot state`. Permanent non-voters are not supported.',
  },
  VAULT_TOKEN: {
    means: 'The Vault token is invalid, has a use limit, or lacks a capability that the run needs.',
    help: 'Create a token with the policy in `docs/examples/vault-policy.hcl`, and adjust its KV paths to match `settings.kv`.',
  },
  VAULT_TOKEN_TTL: {
    means: 'The Vault token expires in less than one hour, and rollgate does not renew it.',
    help: 'Use a token that outlasts the run. Acknowledge the risk if another process, such as Vault Agent, renews the token.',
    accept: 'short-token-ttl',
  },
  VAULT_UNSEAL_KEYS: {
    means:
      '`settings.unsealKeys` provides fewer distinct key shares than the threshold, or a secret that is not a key share.',
    help: 'List one secret reference for each share, or remove the setting to unseal the nodes manually.',
  },
  VAULT_KV_MOUNT: {
    means: 'No KV secrets engine is mounted at `settings.kv.mount`, or the token has no access to it.',
    help: 'Correct the setting or the policy, or create the engine with `vault secrets enable`.',
  },
} as const satisfies Codes;
