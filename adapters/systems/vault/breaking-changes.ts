import { listed, type NodeId, type Obstacle, valueOf } from '../../../core/index.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import type { Vault } from './client.js';
import { type Attribute, parseHcl } from './hcl.js';
import { readPolicies } from './policies.js';
import type { ServerConfig } from './server-config.js';
import { readSeal } from './status.js';
import { orUnknown } from '../failures.js';

const repeatedIn = (attributes: readonly Attribute[]): string =>
  listed(attributes.filter(({ isRepeated }) => isRepeated).map(({ path }) => path.join(' ')));

/**
 * Finds the configuration and policies that a target version rejects.
 * https://developer.hashicorp.com/vault/docs/updates/important-changes
 */
export async function breakingChanges(
  v: Vault,
  active: NodeId,
  configs: ReadonlyMap<NodeId, ServerConfig>,
  targets: readonly string[],
): Promise<Obstacle[]> {
  const { version } = await readSeal(v, active);
  // Before the switchover, the standbys already run the target version.
  const seals = await Promise.all(v.cluster.nodes.map(({ id }) => orUnknown(readSeal(v, id), v.ctx)));
  const versions = [...targets, ...seals.flatMap((seal) => valueOf(seal)?.version ?? [])];
  const reaches = (series: string): boolean =>
    compareVersions(version, series) < 0 && versions.some((to) => compareVersions(to, series) >= 0);
  const obstacles: Obstacle[] = [];
  for (const [node, { settings, attributes }] of configs) {
    const reject = (reason: string, remedy: string): void =>
      void obstacles.push({
        code: 'WOULD_NOT_START',
        node,
        message: `${node} would not start again: ${reason}`,
        remedy,
        acceptAs: 'start-failure',
      });
    if (reaches('1.20') && settings['disable_mlock'] === undefined)
      reject(
        'Vault 1.20 and later require an explicit disable_mlock',
        'Add `disable_mlock = false` to the server configuration to keep the current behavior.',
      );
    if (reaches('1.21') && repeatedIn(attributes))
      reject(
        `Vault 1.21 and later reject repeated attributes (${repeatedIn(attributes)})`,
        'Remove the repetition from the server configuration.',
      );
  }
  for (const [name, text = ''] of (reaches('1.21') && (await readPolicies(v, active))) || []) {
    const repeated = repeatedIn(parseHcl(text));
    if (repeated)
      obstacles.push({
        code: 'VAULT_POLICY',
        subject: name,
        message: `policy ${name} repeats an attribute (${repeated}), so Vault 1.21 and later fail every request of its tokens`,
        remedy: 'Keep one definition of the attribute, and store the policy again with `vault policy write`.',
        acceptAs: `policy/${name}`,
        blocksSwitchover: true,
      });
  }
  return obstacles;
}
