import { type ClusterSpec, listed, type NodeSpec, type Obstacle } from '../../../core/index.js';
import { readOfflineSettings } from '../growth/configuration.js';
import {
  type HostRules,
  hbaAllows,
  formatHbaRules,
  parseHbaRules,
  workerConnectionTo,
} from '../growth/host-rules.js';
import type { Member } from '../clone/members.js';
import { differingRules, differingSettings, readClientSettings } from '../major/obstacles/configuration.js';
import { probeLoginObstacle } from '../major/obstacles/probe.js';
import { probeRole } from '../server/objects.js';
import { queryRows } from '../server/query.js';
import type { TargetNode } from './target-node.js';

// Preflight checks that clients can use a major upgrade's target as they use the source. The target has no
// server yet, so these checks read its configuration files. Both running servers are compared again before
// the cutover.

type Rules = Pick<HostRules, 'text' | 'place'>;

/** Checks that pg_hba.conf allows the write probe, which measures downtime during the cutover. */
export async function probeObstacles(
  destination: ClusterSpec,
  primary: Member,
  spec: NodeSpec,
  { text, place }: Rules,
): Promise<Obstacle[]> {
  const probe = { ...(await workerConnectionTo(destination, primary, spec)), user: probeRole };
  if (spec.promote === 'never' || hbaAllows(text, probe) !== false) return [];
  const message = `${spec.id} would reject connections from the write probe: no pg_hba.conf entry allows ${formatHbaRules([probe])}`;
  return [probeLoginObstacle(spec.id, message, place)];
}

/**
 * Compares the pg_hba.conf rules for application clients. Files with includes are skipped until both servers
 * are running.
 */
export function offlineHbaObstacles(
  node: string,
  { text, place }: Rules,
  primary: Pick<Member, 'node' | 'settings'>,
  sourceHba: string,
  user: string,
): Obstacle[] {
  const isRollgateRole = (role: string): boolean => role === user || /^\/?\^?rollgate/.test(role);
  const clientRules = (file: string): string[] =>
    parseHbaRules(file)
      .map((fields) => fields.map((field) => field.replaceAll('"', '')))
      .filter(
        ([, database, roles = '']) => database !== 'replication' && !roles.split(',').every(isRollgateRole),
      )
      .map((fields) => `"${fields.join(' ')}"`);
  const [source, target] = [clientRules(sourceHba), clientRules(text)];
  if (source.join() === target.join() || [...source, ...target].some((rule) => /^"include|[ ,]@/.test(rule)))
    return [];
  return [
    {
      code: 'PG_HOST_RULES',
      node,
      acceptAs: 'host-rules',
      message: `pg_hba.conf on ${node} would not match ${primary.node}: ${differingRules(source, target)}`,
      remedy: `Copy ${primary.settings['hba_file'] ?? ''} from ${primary.node} to ${place}. If the rules already allow the same clients, acknowledge the difference with --accept host-rules.`,
    },
  ];
}

/**
 * `postgres -C` prints values without units. This query has the source format them, by setting each for one
 * statement.
 */
const withUnits = `
  SELECT v.name, CASE WHEN s.unit IS NULL THEN v.value ELSE set_config(s.name, v.value, true) END AS value
    FROM json_each_text($1) v (name, value) JOIN pg_settings s ON lower(s.name) = v.name`;

export async function offlineSettingObstacles(
  primary: Member,
  { hostCtx, newBin }: TargetNode,
  file: string,
  autoConf: string,
): Promise<Obstacle[]> {
  const source = await primary.withClient((client) => readClientSettings({ client }));
  const names = source.map((s) => s.name);
  const offline = JSON.stringify(await readOfflineSettings(hostCtx, newBin, file, autoConf, names));
  const target = await primary.withClient((client) =>
    queryRows<(typeof source)[number]>(client, withUnits, [offline]),
  );
  const differences = differingSettings(source, target);
  if (differences.length === 0) return [];
  return [
    {
      code: 'PG_SETTINGS_DIFFER',
      node: hostCtx.id,
      acceptAs: 'server-settings',
      message: `client-visible settings on ${hostCtx.id} differ from those on ${primary.node}: ${listed(differences.map((s) => `${s.name} '${s.other}' instead of '${s.value}'`))}`,
      remedy: `In ${file} on ${hostCtx.id}, set ${differences.map((s) => `${s.name} = '${s.value}'`).join(', ')}. If the differences are intended, acknowledge them with --accept server-settings.`,
    },
  ];
}
