import { type ClusterSpec, listed, type NodeSpec, type Obstacle } from '../../../core/index.js';
import { settingsAtRest } from '../growth/configuration.js';
import { type HostRules, letsIn, linesFor, rulesIn, workerAt } from '../growth/host-rules.js';
import type { Member } from '../clone/members.js';
import { differingRules, differingSettings, noticedSettings } from '../major/obstacles/configuration.js';
import { probeTurnedAway } from '../major/obstacles/probe.js';
import { probeRole } from '../server/objects.js';
import { queryRows } from '../server/query.js';
import type { Site } from './site.js';

// What both servers are asked before the cutover, as far as the files of one that is not there yet tell it.

type Rules = Pick<HostRules, 'text' | 'place'>;

export async function probeObstacles(
  destination: ClusterSpec,
  primary: Member,
  spec: NodeSpec,
  { text, place }: Rules,
): Promise<Obstacle[]> {
  const probe = { ...(await workerAt(destination, primary, spec)), user: probeRole };
  if (spec.promote === 'never' || letsIn(text, probe) !== false) return [];
  const message = `${spec.id} would reject connections from the write probe: no pg_hba.conf entry allows ${linesFor([probe])}`;
  return [probeTurnedAway(spec.id, message, place)];
}

/** Files that name others are left to the servers. */
export function noticedRules(
  node: string,
  { text, place }: Rules,
  primary: Pick<Member, 'node' | 'settings'>,
  ofSource: string,
  user: string,
): Obstacle[] {
  const isOurs = (role: string): boolean => role === user || /^\/?\^?rollgate/.test(role);
  const ofClients = (file: string): string[] =>
    rulesIn(file)
      .map((fields) => fields.map((field) => field.replaceAll('"', '')))
      .filter(([, database, roles = '']) => database !== 'replication' && !roles.split(',').every(isOurs))
      .map((fields) => `"${fields.join(' ')}"`);
  const [here, there] = [ofClients(ofSource), ofClients(text)];
  if (here.join() === there.join() || [...here, ...there].some((rule) => /^"include|[ ,]@/.test(rule)))
    return [];
  return [
    {
      code: 'PG_HOST_RULES',
      node,
      acceptAs: 'host-rules',
      message: `pg_hba.conf on ${node} would not match ${primary.node}: ${differingRules(here, there)}`,
      remedy: `Copy ${primary.settings['hba_file'] ?? ''} from ${primary.node} to ${place}. If the rules already allow the same clients, acknowledge the difference with --accept host-rules.`,
    },
  ];
}

/** SQL: `postgres -C` prints a time without its unit. The source writes it as it does its own, for this statement alone. */
const withUnits = `
  SELECT v.name, CASE WHEN s.unit IS NULL THEN v.value ELSE set_config(s.name, v.value, true) END AS value
    FROM json_each_text($1) v (name, value) JOIN pg_settings s ON lower(s.name) = v.name`;

export async function noticedSettingsAtRest(
  primary: Member,
  { machine, later }: Site,
  file: string,
  autoConf: string,
): Promise<Obstacle[]> {
  const here = await primary.on((client) => noticedSettings({ client }));
  const names = here.map((s) => s.name);
  const atRest = JSON.stringify(await settingsAtRest(machine, later, file, autoConf, names));
  const there = await primary.on((client) => queryRows<(typeof here)[number]>(client, withUnits, [atRest]));
  const found = differingSettings(here, there);
  if (found.length === 0) return [];
  return [
    {
      code: 'PG_SETTINGS_DIFFER',
      node: machine.id,
      acceptAs: 'server-settings',
      message: `client-visible settings on ${machine.id} differ from those on ${primary.node}: ${listed(found.map((s) => `${s.name} '${s.other}' instead of '${s.value}'`))}`,
      remedy: `In ${file} on ${machine.id}, set ${found.map((s) => `${s.name} = '${s.value}'`).join(', ')}. If the differences are intended, acknowledge them with --accept server-settings.`,
    },
  ];
}
