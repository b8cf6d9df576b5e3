import { stat } from 'node:fs/promises';
import { type GroupId, messageOf, RollgateError } from '../../core/index.js';
import { errorCode } from '../../adapters/util/errors.js';
import { readHeartbeat } from './client.js';
import { type ProbeLayout, readConfig, readOptionalText } from './files.js';
import { readJournal } from './journal.js';
import type { StepBatches } from './keys.js';
import type { ProbeRecord } from './ledger.js';
import { latestSession, sessionNumbers } from './sessions.js';

/**
 * The probe may still be running.
 * @throws PROBE_FAILED if a file is missing or unreadable.
 */
export async function readRecord(
  layout: ProbeLayout,
  now: number,
): Promise<Omit<ProbeRecord, 'runId' | 'readBack'>> {
  const { writers, groups } = await readConfig(layout);
  const latest = await latestSession(layout);
  const running = latest !== undefined && latest.state !== 'gone';
  const seenAlive = new Map<number, number>();
  for (const session of await sessionNumbers(layout)) {
    const beat = await readHeartbeat(layout, session);
    if (beat) seenAlive.set(session, beat.at);
  }
  if (seenAlive.size === 0) {
    throw new RollgateError(
      'PROBE_FAILED',
      `the probe never started writing (no session found in ${layout.sessions})`,
      `Check ${layout.log} for the cause.`,
    );
  }
  // Fix all file sizes before reading, to exclude later entries. Measure the readers first, so that the
  // writers' journals include the intent for every value that was read.
  const readers = await Promise.all(layout.readers({ groups }).map(snapshotJournal));
  const paths = Array.from({ length: writers }, (_, writer) => layout.writer(writer));
  const journals = await Promise.all(paths.map(snapshotJournal));
  const stopped = Number(await readOptionalText(layout.stopped)) || now;
  return { writers: journals, readers, groups, seenAlive, running, until: stopped };
}

/** The session must have opened its journals. */
export async function groupsWithoutWrites(layout: ProbeLayout, session: number): Promise<GroupId[]> {
  const { writers, groups } = await readConfig(layout);
  if (!groups) return [];
  const acknowledged = new Set<number>();
  for (let writer = 0; writer < writers; writer++) {
    for await (const steps of await snapshotJournal(layout.writer(writer))) {
      if (steps.some((s) => s.session === session && s.kind === 'acknowledged'))
        acknowledged.add(writer % groups.length);
    }
  }
  return groups.filter((_, i) => !acknowledged.has(i));
}

/** Returns an iterable that always reads the journal up to its current size. */
async function snapshotJournal(path: string): Promise<StepBatches> {
  try {
    const { size } = await stat(path);
    return { [Symbol.asyncIterator]: () => readJournal(path, size) };
  } catch (error) {
    throw new RollgateError(
      'PROBE_FAILED',
      errorCode(error) === 'ENOENT'
        ? `probe journal ${path} does not exist`
        : `could not read probe journal ${path}: ${messageOf(error)}`,
      'Make the journal file available to the worker. Without the journal, rollgate cannot check this run for lost writes.',
      { cause: error },
    );
  }
}
