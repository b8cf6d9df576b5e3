import { RollgateError } from '../../../../../core/index.js';
import { type HostContext, runUnchecked } from '../../clone/host-context.js';
import type { PatroniConfig } from '../joiner.js';

/*
 * Reads and replaces the system identifier in the DCS (the `initialize` key). `patronictl remove` would also delete the
 * dynamic configuration, and maintenance mode with it. So this module calls Patroni's DCS client, with the Python
 * interpreter and the credentials of the node's Patroni.
 */

const python = `import sys
from patroni.config import Config
from patroni.dcs import get_dcs
dcs = get_dcs(dict(Config(sys.argv[1], validator=None).copy(), patronictl=True))
cluster = dcs.get_cluster()
wanted = sys.argv[2] or cluster.initialize
if wanted != cluster.initialize:
    if not (cluster.config and cluster.config.data.get('pause')):
        sys.exit('the cluster is not in maintenance mode')
    if not dcs.initialize(create_new=cluster.initialize is None, sysid=wanted):
        sys.exit('the DCS rejected the change')
print(wanted)`;

// Python imports modules from its working directory.
const script = `read -r shebang <"$1" && cd / || exit
case $shebang in '#!'*python*) shift; exec \${shebang#??} -c "$@" ;; esac
echo "$1 is not a Python script" >&2; exit 1`;

async function accessDcs(node: HostContext, config: PatroniConfig, systemId: string): Promise<string> {
  const args = [config.executable, python, config.file ?? '', systemId];
  const { code, stdout, stderr } = await runUnchecked(node, { script, args, env: config.env });
  if (code === 0) return stdout.trim();
  throw new RollgateError(
    'SYSTEM_REFUSED',
    // Earlier lines of a traceback can contain passwords.
    `could not access the system identifier in the DCS from ${node.id}: ${stderr.trim().split('\n').at(-1) ?? ''}`,
    `Check that "patronictl list" succeeds on ${node.id} as the PostgreSQL system user, and that this user can read the environment files of the Patroni unit.`,
  );
}

export const readSystemIdentifier = (node: HostContext, config: PatroniConfig): Promise<string> =>
  accessDcs(node, config, '');

/** A change requires maintenance mode, outside of which Patroni exits on every node that has another identifier. */
export async function setSystemIdentifier(node: HostContext, config: PatroniConfig, systemId: string) {
  await node.host.lock.claim(node.ctx);
  await accessDcs(node, config, systemId);
}
