import { listed, type Obstacle } from '../../../core/index.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import type { Valkey } from './context.js';
import { readDirectives } from './facts/directives.js';
import { readConfig, type Server } from './server.js';

/** Reports the users that rely on the `acl-pubsub-default` of Redis 6.2, if the node is used for Pub/Sub. */
export async function channelDefaultObstacles(
  v: Valkey,
  { id, version, info }: Server,
  targets: readonly string[],
): Promise<Obstacle[]> {
  const isBefore7 = (other: string): boolean => compareVersions(other, '7.0') < 0;
  if (!isBefore7(version) || targets.every(isBefore7) || !info['config_file']) return [];
  const [{ dir = '/', aclfile }, statistics] = await v.onNode(id, (call) =>
    Promise.all([readConfig(call, 'dir', 'aclfile'), call('INFO', 'commandstats')]),
  );
  if (!/^cmdstat_(publish|p?subscribe):/m.test(statistics)) return [];
  const files = [info['config_file'], ...(aclfile ? [aclfile] : [])];
  const directives = (await Promise.all(files.map((file) => readDirectives(v, id, file, dir)))).flat();
  const users = directives
    .filter(
      ({ name, value }) =>
        name === 'user' && /\s"?on\b/.test(value) && !/\s"?(&|(all|reset)channels)/.test(value),
    )
    .map(({ value }) => value.replace(/\s.*/, ''));
  if (users.length === 0 || directives.some(({ name }) => name === 'acl-pubsub-default')) return [];
  return [
    {
      code: 'RESTART_WOULD_CHANGE',
      message: `Redis 7.0 and later deny all Pub/Sub channels to users without a channel rule: ${listed(users)}`,
      remedy: 'Add `acl-pubsub-default allchannels` to the configuration file of every node.',
      acceptAs: 'setting/acl-pubsub-default',
    },
  ];
}
