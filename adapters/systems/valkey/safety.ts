import type { ClusterSpec, EffectContext } from '../../../core/index.js';
import type { SafetyFacet } from '../../../core/ports/safety.js';
import type { Valkey } from './context.js';
import { readHealth } from './facts/health.js';
import { readNodeFacts } from './facts/node.js';

export const createSafety = (open: (cluster: ClusterSpec, ctx: EffectContext) => Valkey): SafetyFacet => ({
  rules: {
    restart: { covers: 'settings, users and modules, with a trial start' },
    candidate: { covers: 'settings, users and modules' },
    attempt: { covers: '`FAILOVER` and `CLUSTER FAILOVER`' },
    health: { covers: 'evictions, denied logins and persistence' },
    proof: { covers: "the probe's writes" },
  },
  howToChange: {
    setting: 'Change a setting both with CONFIG SET and in the configuration file.',
    user: 'Change a user both with ACL SETUSER and in the ACL file or configuration file.',
    module: 'List each module under loadmodule in the configuration file.',
  },
  readNode: (cluster, node, ctx) => readNodeFacts(open(cluster, ctx), node),
  readHealth: (cluster, ctx) => readHealth(open(cluster, ctx)),
});
