import { counted } from '../core/format.js';
import type { ClusterSpec } from '../core/index.js';
import { createAdapters } from '../registry/adapters.js';
import { loadPlugins } from '../registry/plugins.js';
import { createSecretResolver } from '../registry/secrets.js';
import { type RunChecks, runChecks, type Tried } from './run-checks.js';

export type { Tried };

/** Options for {@link testAdapter}. */
export type AdapterTestOptions = Pick<
  RunChecks,
  'breakNodes' | 'signal' | 'onTried' | 'announce' | 'accept'
> & {
  /** The cluster to test. */
  readonly cluster: ClusterSpec;
  /** Paths of the plugin modules to load. */
  readonly plugins?: readonly string[];
};

/**
 * Runs the adapter conformance checks against a live cluster and returns the result of each check. The checks run from the
 * current host and do not need Temporal.
 *
 * @throws `DATA_HELD` if a run or another test has locked the cluster.
 * @throws The abort reason if `signal` is aborted.
 */
export async function testAdapter({
  cluster,
  plugins = [],
  onTried,
  ...options
}: AdapterTestOptions): Promise<readonly Tried[]> {
  const secrets = createSecretResolver();
  const slow: string[] = [];
  const { host, system: systemOf } = createAdapters({
    secrets,
    plugins: await loadPlugins(plugins),
    onSlow: (what) => void slow.push(what),
  });
  const tried: Tried[] = [];
  await runChecks({
    ...options,
    cluster,
    host,
    system: systemOf(cluster.system),
    patience: { look: 10_000, recovery: 60_000, poll: 100 },
    onTried(found) {
      const [last, ...more] = slow.splice(0).reverse();
      const others =
        more.length === 0
          ? ''
          : `; ${counted(more.length, 'other call')} also took more than half of the timeout`;
      // The last words of a program may hold what it was given.
      const one = {
        ...found,
        seen: secrets.redact(found.seen),
        ...(last !== undefined && { slow: `${last}${others}` }),
      };
      tried.push(one);
      onTried(one);
    },
  });
  return tried;
}
