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
import { queryRow } from '../server/query.js';
import { type Sessions, settingsOf } from '../server/sessions.js';
import { isUserSchema } from './bookkeeping.js';
import { residueOf } from './closing-down.js';
import { chooseFenceMethod, type FenceMethod } from './cutover/database-fence.js';
import { shortestWritePauseMs } from './cutover/fence-time.js';
import { applyQuestions, codeQuestions } from './obstacles/code.js';
import { configurationQuestions, otherSettingObstacles } from './obstacles/configuration.js';
import { localeQuestions, missingDatabase, otherDatabases } from './obstacles/databases.js';
import { destinationQuestions } from './obstacles/destination.js';
import { archiveObstacles, receiverNotes, synchronousNotes } from './obstacles/durability.js';
import { askAll, type Look, placeOf, type Question, withLooks } from './obstacles/look.js';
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
import { replicatedTables } from './stream/publication.js';
import { moreSuperusers } from './superusers.js';

/** What both sides are seen to be; nothing is changed. Only their primaries are asked. */
export function createInspect(sessions: Sessions): MigrationFacet['inspect'] {
  return async (pair, ctx) => {
    const missing = [
      await databaseObstacle(sessions, 'source', pair.source),
      await databaseObstacle(sessions, 'destination', pair.destination),
    ].filter((o) => o !== undefined);
    ctx.heartbeat();
    if (missing.length > 0) return nothingMore(missing);
    return withLooks(sessions, pair, async (source, destination) => {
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
        notes: [
          ...(await notesOn(source, destination)),
          ...(await receiverNotes(source)),
          ...(await synchronousNotes(source, destination)),
        ],
        routineNotes: await fenceNotes(source, destination),
        shortestWritePauseMs: await shortestWritePauseMs(source.client, destination.client),
        tables,
        sequences,
        observedAt: new Date().toISOString(),
      };
    });
  };
}

/** They may read and change everything that comes there. */
async function notesOn(source: Look, destination: Look): Promise<string[]> {
  const more = await moreSuperusers(source.client, destination.client);
  return more.length === 0
    ? []
    : [
        `these roles are superusers on ${placeOf(destination)} but not on ${placeOf(source)}: ${more.join(', ')}`,
      ];
}

/** The destination receives the settings of the source, so the source's session predicts the method of both. */
export async function fenceNotes(source: Look, destination: Look): Promise<string[]> {
  const note = ({ cluster }: Look, when: string, method: FenceMethod): string =>
    method === 'login'
      ? `${when}, database ${settingsOf(cluster).database} on ${cluster.name} rejects all client connections, including those of superusers, monitoring and backup tools`
      : `${when}, a trigger on each table in ${cluster.name} rejects all client writes (creating and dropping the trigger briefly locks the table)`;
  return [
    note(destination, 'until the cutover', await chooseFenceMethod(source.client, destination.cluster)),
    note(
      source,
      'after the cutover',
      await chooseFenceMethod(source.client, source.cluster, destination.versionNumber),
    ),
  ];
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
    { what: 'the server settings', ask: () => otherSettingObstacles(source, destination) },
    { what: 'WAL archiving', ask: () => archiveObstacles(source, destination) },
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
      what: 'the table sizes',
      async ask() {
        tables = await replicatedTables(look.client);
        return [];
      },
    },
    {
      what: 'the sequences',
      async ask() {
        const row = await queryRow<{ count: number }>(
          look.client,
          `SELECT count(*)::int AS count FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
            WHERE c.relkind = 'S' AND c.relpersistence <> 't' AND ${isUserSchema('n.nspname')}`,
        );
        sequences = row.count;
        return [];
      },
    },
  ]);
  return { tables, sequences, obstacles };
}
