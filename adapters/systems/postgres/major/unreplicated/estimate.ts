import type { ClientBase } from 'pg';
import { counted } from '../../../../../core/format.js';
import { queryRow, queryRows } from '../../server/query.js';
import { roundTripMs } from '../cutover/fence-time.js';
import { type UnreplicatedRelation, unreplicatedRelations } from './catalog.js';

/*
 * Predicts how long the last pass of synchronize.ts pauses writes. A plan changes nothing and so cannot time a
 * pass. It applies fixed rates to the sizes, and the cutover times a real pass before it pauses any client.
 * The rates are rounded CPU times of passes over 10 MB tables, 30 views and 5,000 large objects on a two-core
 * virtual machine. At a load average of 7 to 12, the elapsed times were up to seven times as long.
 */

/** The fixed time and round trips of a pass, of checking an unchanged relation, and of a copy. */
const steps = { pass: [70, 20], check: [3, 1], copy: [50, 40] } as const;
const scanBytesPerMs = 100_000;
const copyBytesPerMs = 10_000;
const largeObjectsPerMs = 50;

export interface UnreplicatedEstimate {
  /** The added pause if the unlogged tables and a few large objects change until the fence. */
  readonly pauseMs: number;
  readonly notes: readonly string[];
}

export async function estimateUnreplicated(client: ClientBase): Promise<UnreplicatedEstimate> {
  const contents = await describeUnreplicated(client);
  if (contents === undefined) return { pauseMs: 0, notes: [] };
  const relations = await unreplicatedRelations(client);
  const large = await measureLargeObjects(client);
  const latencyMs = await roundTripMs(client);
  const stepMs = (step: keyof typeof steps): number => steps[step][0] + steps[step][1] * latencyMs;
  let pauseMs = stepMs('pass');
  let refreshMs = 0;
  for (const { kind, bytes } of await readSizes(client, relations)) {
    const copyMs = stepMs('copy') + bytes / copyBytesPerMs;
    pauseMs += stepMs('check');
    if (kind === 'materialized view') refreshMs = Math.max(refreshMs, copyMs);
    else pauseMs += kind === 'unlogged table' && bytes > 0 ? copyMs : bytes / scanBytesPerMs;
  }
  if (large.count > 0)
    pauseMs += stepMs('copy') + large.count / largeObjectsPerMs + large.bytes / scanBytesPerMs;
  const refresh =
    refreshMs === 0
      ? ''
      : `, plus about ${roundUp(refreshMs)} ms if the largest materialized view is refreshed just before the pause`;
  return {
    pauseMs: roundUp(pauseMs),
    notes: [
      `copying and verifying the data that is not replicated (${contents}) adds about ${roundUp(pauseMs)} ms to the write pause of a cutover or failback${refresh}`,
      `if the target is permanently lost before finalization, changes made after the cutover to ${contents} are lost, even with synchronous reverse replication`,
    ],
  };
}

const measureLargeObjects = (client: ClientBase) =>
  queryRow<{ count: number; bytes: number }>(
    client,
    "SELECT count(*)::int, pg_relation_size('pg_largeobject')::float8 AS bytes FROM pg_largeobject_metadata",
  );

const roundUp = (ms: number): number => Math.ceil(ms / 10) * 10;

/** A running REFRESH would block the size functions, so the size of a view comes from its statistics. */
const readSizes = (client: ClientBase, relations: readonly UnreplicatedRelation[]) =>
  queryRows<Pick<UnreplicatedRelation, 'kind'> & { bytes: number }>(
    client,
    `SELECT kind, CASE WHEN c.relkind = 'm' THEN c.relpages * current_setting('block_size')::float8
                       WHEN pg_relation_size(c.oid) = 0 THEN 0 ELSE pg_total_relation_size(c.oid) END AS bytes
       FROM unnest($1::text[], $2::text[]) AS r (name, kind) JOIN pg_class c ON c.oid = to_regclass(name)`,
    [relations.map(({ name }) => name), relations.map(({ kind }) => kind)],
  );

/** Returns a text such as "2 materialized views, 40 large objects", or `undefined` if there are none. */
export async function describeUnreplicated(client: ClientBase): Promise<string | undefined> {
  const { count: largeObjects } = await measureLargeObjects(client);
  const kinds = (await unreplicatedRelations(client)).map(({ kind }) => kind).sort();
  const parts = [...new Set(kinds)].map((kind) => counted(kinds.filter((k) => k === kind).length, kind));
  if (largeObjects > 0) parts.push(counted(largeObjects, 'large object'));
  return parts.length === 0 ? undefined : parts.join(', ');
}
