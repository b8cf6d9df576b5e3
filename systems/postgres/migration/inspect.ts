import {
  type ClusterSpec,
  type MigrationFacet,
  type MigrationView,
  type Obstacle,
  RollgateError,
  type Side,
  type TableSize,
} from '../../../core/index.js';
import { primaryIfThere } from '../server/primary.js';
import type { Sessions } from '../server/sessions.js';
import { isUserSchema } from './bookkeeping.js';
import { residueOf } from './closing-down.js';
import { applyQuestions, codeQuestions } from './obstacles/code.js';
import { configurationQuestions } from './obstacles/configuration.js';
import { localeQuestions, missingDatabase, otherDatabases } from './obstacles/databases.js';
import { destinationQuestions } from './obstacles/destination.js';
import { askAll, type Look, placeOf, type Question, rowsOf, withLook } from './obstacles/look.js';
import { objectQuestions } from './obstacles/objects.js';
import { goneFrom, oldSourceQuestions } from './obstacles/old-source.js';
import { probeQuestion } from './obstacles/probe.js';
import {
  identityQuestion,
  lockQuestion,
  privileges,
  serverQuestions,
  streamQuestion,
  synchronousQuestions,
  versions,
} from './obstacles/server.js';
import { tableQuestions } from './obstacles/tables.js';
import { unfencedSessionsQuestion } from './obstacles/unfenced-sessions.js';
import { replicatedTables } from './stream/publication.js';
import { moreSuperusers } from './superusers.js';

type Inspect = MigrationFacet['inspect'];

/** What both sides are seen to be; nothing is changed. Only their primaries are asked. */
export function createInspect(sessions: Sessions): Inspect {
  return async (pair, ctx) => {
    const missing = [
      await databaseObstacle(sessions, 'source', pair.source),
      await databaseObstacle(sessions, 'destination', pair.destination),
    ].filter((o) => o !== undefined);
    ctx.heartbeat();
    if (missing.length > 0) return nothingMore(missing);
    return withLook(sessions, 'source', pair.source, (source) =>
      withLook(sessions, 'destination', pair.destination, async (destination) => {
        const first = [...privileges(source), ...privileges(destination), ...versions(source, destination)];
        const view = {
          versions: { source: source.version, destination: destination.version },
          residue: {
            source: await residueOf(source.client),
            destination: await residueOf(destination.client),
          },
        };
        // Nobody but a superuser sees enough for the other answers to mean anything, and older servers lack what is asked.
        if (first.length > 0) return { ...nothingMore(first), ...view };
        const { tables, sequences, obstacles } = await contentOf(source);
        ctx.heartbeat();
        return {
          ...view,
          obstacles: [...obstacles, ...(await obstaclesOf(sessions, source, destination))],
          goneFrom: goneFrom(source),
          notes: await notesOn(source, destination),
          tables,
          sequences,
          observedAt: new Date().toISOString(),
        };
      }),
    );
  };
}

/** They may read and change everything that comes there. */
async function notesOn(source: Look, destination: Look): Promise<string[]> {
  const more = await moreSuperusers(source.client, destination.client);
  return more.length === 0
    ? []
    : [`superusers of ${placeOf(destination)} that are none on ${placeOf(source)}: ${more.join(', ')}`];
}

export const nothingMore = (obstacles: readonly Obstacle[]): MigrationView => ({
  versions: { source: 'unknown', destination: 'unknown' },
  obstacles,
  tables: [],
  sequences: 0,
  residue: { source: [], destination: [] },
  observedAt: new Date().toISOString(),
});

/** @throws SYSTEM_UNREACHABLE when the side does not answer, for any other reason than that its database is missing */
export async function databaseObstacle(
  sessions: Sessions,
  side: Side,
  cluster: ClusterSpec,
): Promise<Obstacle | undefined> {
  const primary = await primaryIfThere(sessions, cluster);
  if (!(primary instanceof RollgateError)) return undefined;
  const missing = await missingDatabase(sessions, side, cluster);
  if (missing === undefined) throw primary;
  return missing;
}

/** Whatever the copy begins from. Of the destination only its version counts here. */
export const sourceQuestions = (sessions: Sessions, source: Look, destination: Look): Question[] => [
  ...serverQuestions(source),
  lockQuestion(source, source),
  streamQuestion(source, source),
  ...tableQuestions(source, destination),
  ...codeQuestions(source),
  ...applyQuestions(source),
  ...oldSourceQuestions(source, destination),
  ...objectQuestions(source),
  otherDatabases(sessions, source),
  unfencedSessionsQuestion(source),
  ...synchronousQuestions(source),
  probeQuestion(sessions, source.cluster, source),
];

async function obstaclesOf(sessions: Sessions, source: Look, destination: Look): Promise<Obstacle[]> {
  const ofSource = [
    ...sourceQuestions(sessions, source, destination),
    ...localeQuestions(source, destination),
  ];
  const ofDestination: Question[] = [
    identityQuestion(source, destination),
    ...serverQuestions(destination),
    lockQuestion(destination, source),
    streamQuestion(destination, source),
    ...destinationQuestions(source, destination),
    ...configurationQuestions(source, destination),
    ...synchronousQuestions(destination),
    probeQuestion(sessions, source.cluster, destination),
  ];
  return [...(await askAll(source, ofSource)), ...(await askAll(destination, ofDestination))];
}

/** What is to be copied. Sizes wait for locks, so not to know them is an answer of its own. */
export async function contentOf(
  look: Look,
): Promise<{ tables: TableSize[]; sequences: number; obstacles: Obstacle[] }> {
  let tables: TableSize[] = [];
  let sequences = 0;
  const obstacles = await askAll(look, [
    {
      what: 'the sizes of its tables',
      async ask() {
        tables = await replicatedTables(look.client);
        return [];
      },
    },
    {
      what: 'which sequences it has',
      async ask() {
        const [row] = await rowsOf<{ count: number }>(
          look,
          `SELECT count(*)::int AS count FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
            WHERE c.relkind = 'S' AND c.relpersistence <> 't' AND ${isUserSchema('n.nspname')}`,
        );
        if (!row) throw new Error(`${placeOf(look)} did not count its sequences`);
        sequences = row.count;
        return [];
      },
    },
  ]);
  return { tables, sequences, obstacles };
}
