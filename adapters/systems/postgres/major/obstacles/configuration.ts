import { listed, type Obstacle } from '../../../../../core/index.js';
import { queryValues } from '../../server/query.js';
import { clientLimits, isComparedBetweenClusters } from '../../server/reviewed-settings.js';
import { readFacts } from '../../server/facts.js';
import { type Inspected, obstacleOn, obstaclesFrom, serverLabel, type UpgradeCheck } from './check.js';
import { showValue, differs, labelOf, namesOf } from '../../../../../core/safety/facts.js';
import type { NodeFacts } from '../../../../../core/ports/safety.js';

/** Returns the preflight checks for server configuration that would change for clients at the cutover. */
export const configurationChecks = (source: Inspected, destination: Inspected): UpgradeCheck[] => [
  { what: 'the server settings', run: () => settingObstacles(source, destination) },
  { what: 'pg_hba.conf', run: () => hbaObstacles(source, destination) },
];

/** Describes each setting that would change for clients at the cutover, with the target's value first. */
export const differingSettings = (source: NodeFacts, target: NodeFacts): string[] =>
  namesOf([source], 'block', 'ignore').flatMap((name) => {
    const [label, from, to] = [labelOf(name), source.facts[name], target.facts[name]];
    if (!isComparedBetweenClusters(label) || !differs(name, source, target)) return [];
    if (clientLimits.includes(label) && Number(to?.value) >= Number(from?.value)) return [];
    return from?.isPublic && to?.isPublic
      ? `${label} ${showValue(to)} instead of ${showValue(from)}`
      : `${label} (target: ${showValue(to)}; source: ${showValue(from)})`;
  });

async function settingObstacles(source: Inspected, destination: Inspected): Promise<Obstacle[]> {
  const diffs = differingSettings(await readFacts(source.client), await readFacts(destination.client));
  return obstaclesFrom(destination, diffs, (first) => ({
    code: 'PG_SETTINGS_DIFFER',
    message: `settings on ${serverLabel(destination)} differ from those on ${serverLabel(source)}: ${diffs.join(', ')}`,
    remedy: `On every target node, run ALTER SYSTEM SET ${first.replace(/ .*/s, '')} = …;${diffs.length > 1 ? ' and the same for the other settings,' : ''} and reload or restart the server.`,
    usesAlterSystem: true,
    acceptAs: 'server-settings',
  }));
}

/**
 * Compares the `pg_hba.conf` rules in order. Rules for replication and for rollgate's roles may differ.
 * https://www.postgresql.org/docs/18/view-pg-hba-file-rules.html
 */
async function hbaObstacles(source: Inspected, destination: Inspected): Promise<Obstacle[]> {
  const [onSource, onTarget] = [await readHbaRules(source), await readHbaRules(destination)];
  if (JSON.stringify(onSource) === JSON.stringify(onTarget)) return [];
  return obstacleOn(destination, {
    code: 'PG_HOST_RULES',
    message: `pg_hba.conf on ${serverLabel(destination)} differs from the file on ${serverLabel(source)}: ${differingRules(onSource, onTarget)}`,
    remedy:
      'Update pg_hba.conf on every target node to match the source, then reload the configuration. If the rules already allow the same clients, acknowledge the difference with --accept host-rules.',
    acceptAs: 'host-rules',
  });
}

export function differingRules(onSource: readonly string[], onTarget: readonly string[]): string {
  const missing = onSource.filter((rule) => !onTarget.includes(rule));
  const extra = onTarget.filter((rule) => !onSource.includes(rule));
  const parts = [
    ...(missing.length > 0 ? [`the target is missing ${listed(missing)}`] : []),
    ...(extra.length > 0 ? [`only the target has ${listed(extra)}`] : []),
  ];
  return parts.join('; ') || 'the rules are in a different order';
}

const readHbaRules = (server: Inspected): Promise<string[]> =>
  queryValues(
    server.client,
    `SELECT concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask,
                        auth_method, array_to_string(options, ' '), error) AS rule
         FROM pg_hba_file_rules
        WHERE database IS DISTINCT FROM '{replication}'
          AND (SELECT bool_and(u = current_user OR u ~ '^/?\\^?rollgate')  FROM unnest(user_name) u) IS NOT TRUE
        ORDER BY line_number`,
  );
