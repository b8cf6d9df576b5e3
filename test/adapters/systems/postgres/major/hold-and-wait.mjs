// Holds a snapshot using the compiled code and prints its ID. Waits to be killed unless `once` is given.
// Usage: node hold-and-wait.mjs <cluster JSON> <name> [once]
import { createSessions } from '../../../../../dist/adapters/systems/postgres/server/sessions.js';
import { serverOf } from '../../../../../dist/adapters/systems/postgres/server/primary.js';
import { holdSnapshot } from '../../../../../dist/adapters/systems/postgres/major/held-snapshot.js';
import { createSecretResolver } from '../../../../../dist/adapters/registry/secrets.js';

const [cluster, name, once] = process.argv.slice(2);
const spec = JSON.parse(cluster);
const sessions = createSessions(createSecretResolver());
const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'child' };
console.log(await holdSnapshot(serverOf(sessions, spec, spec.nodes[0].id), name, ctx));
if (once === undefined) setInterval(() => undefined, 1000);
