# The minimal policy for rollgate's token. The token does not need the default policy.
path "auth/token/lookup-self"           { capabilities = ["read"] }
path "sys/capabilities-self"            { capabilities = ["update"] }
path "sys/step-down"                    { capabilities = ["update", "sudo"] }
path "sys/storage/raft/autopilot/state" { capabilities = ["read"] }
path "sys/storage/raft/snapshot"        { capabilities = ["read"] }

# Without these rules, the plan lists some checks as not verified.
path "sys/audit"                  { capabilities = ["read", "sudo"] }
path "sys/config/state/sanitized" { capabilities = ["read"] }
path "sys/policies/acl/*"         { capabilities = ["list", "read"] }

# KV version 2
path "secret/data/rollgate/*"     { capabilities = ["create", "update", "read"] }
path "secret/metadata/rollgate/*" { capabilities = ["list", "delete"] }

# KV version 1
path "secret/rollgate/*" { capabilities = ["create", "update", "read", "list", "delete"] }
