import { readFile, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { type LaunchSpec, messageOf } from '../../../core/index.js';
import { ifExists } from '../../util/errors.js';
import { stillRunning } from '../process.js';
import { readDataFile } from './data-file.js';
import { writeDurably } from './durable-file.js';
import type { GuardedOps } from './guarded-ops.js';
import { type Layout, unknownState } from './layout.js';
import { inspectProcess, type ProcessFacts } from './process-facts.js';

/** The stored record of a server or tool that rollgate started. */
export type PidRecord = Pick<ProcessFacts, 'pid' | 'token'>;

/** The tolerance for start times, which the kernel reports relative to a boot time in whole seconds. */
const startTimeErrorMs = 2000;

/**
 * Finds the server process through rollgate's PID record or, if it was started externally, through the server's PID file.
 * A process ID alone proves nothing, because it may have been reused.
 * @returns undefined if the server is known to be stopped.
 * @throws Error if the state of the server cannot be determined.
 */
export async function locateProcess(layout: Layout, launch: LaunchSpec): Promise<ProcessFacts | undefined> {
  // A scratch directory is created on first use, and nothing can run in it until then.
  await realpath(layout.scratchOf ?? layout.directory);
  const recorded = await recordedProcess(layout);
  return recorded && (await usesDataDir(layout, recorded)) ? recorded : fromPidFile(layout, launch);
}

export const findServer = (layout: Layout, launch: LaunchSpec): Promise<ProcessFacts | undefined> =>
  locateProcess(layout, launch).catch((error: unknown) => {
    throw unknownState(layout, messageOf(error));
  });

export async function recordProcess(
  layout: Layout,
  facts: ProcessFacts,
  { move }: GuardedOps,
): Promise<void> {
  const record: PidRecord = { pid: facts.pid, token: facts.token };
  await writeDurably(layout.pid, `${JSON.stringify(record)}\n`, { mode: 0o644, move });
}

async function recordedProcess(layout: Layout): Promise<ProcessFacts | undefined> {
  const text = await ifExists(readFile(layout.pid, 'utf8'));
  if (text === undefined) return undefined;
  const record = JSON.parse(text) as PidRecord;
  const facts = await inspectProcess(record.pid);
  return facts?.token === record.token ? facts : undefined;
}

/** A PID record is not sufficient, because a copy of a node's directory contains the original's record. */
async function usesDataDir(layout: Layout, { cwd, commandLine }: ProcessFacts): Promise<boolean> {
  const real = await ifExists(realpath(layout.dataDir));
  const names = [layout.dataDir, ...(real === undefined ? [] : [real])];
  return names.some((name) => cwd === name || commandLine.some((text) => mentions(text, name)));
}

async function fromPidFile(layout: Layout, launch: LaunchSpec): Promise<ProcessFacts | undefined> {
  if (launch.pidFile === undefined) return undefined;
  if ((await ifExists(realpath(layout.dataDir))) === undefined) return undefined;
  const file = await readDataFile(layout, launch.pidFile);
  if (!file) return undefined;
  const firstLine = file.content.toString('utf8').split('\n', 1)[0]?.trim() ?? '';
  // In single-user mode, PostgreSQL writes a negative PID. The data is then in use, but not by a server.
  if (!/^[1-9]\d*$/.test(firstLine)) {
    throw new Error(
      `the first line of ${launch.pidFile} is ${JSON.stringify(firstLine)}, which is not a valid process ID`,
    );
  }
  const facts = await inspectProcess(Number(firstLine));
  if (!facts?.programs.includes(basename(launch.executable))) return undefined;
  if (await usesDataDir(layout, facts)) return facts;
  // A process that is younger than the PID file has only reused the ID.
  if (facts.startedAt.getTime() > file.modifiedAt.getTime() + startTimeErrorMs) return undefined;
  throw new Error(
    `${launch.pidFile} refers to process ${facts.pid} (${facts.programs.join(' ')}), which does not appear to use data directory ${layout.dataDir}`,
  );
}

/** Matches a path up to a component boundary, so `-D /data/pg-1` mentions /data/pg-1 but not /data/pg. */
function mentions(text: string, path: string): boolean {
  const index = text.indexOf(path);
  if (index < 0) return false;
  const next = text[index + path.length];
  return next === undefined || next === ' ' || next === '/' || mentions(text.slice(index + 1), path);
}

/** @param action Completes the message "cannot ...", for example `install version 1.0`. */
export async function requireStopped(layout: Layout, launch: LaunchSpec, action: string): Promise<void> {
  const server = await findServer(layout, launch);
  if (server) throw unknownState(layout, stillRunning(action, server.pid));
}

/** Like {@link requireStopped}, but checks only rollgate's PID record, for callers without a `LaunchSpec`. */
export async function requireNoneRecorded(layout: Layout, action: string): Promise<void> {
  const server = await recordedProcess(layout);
  if (server) throw unknownState(layout, stillRunning(action, server.pid));
}
