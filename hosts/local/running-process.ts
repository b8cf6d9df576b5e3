import { readFile, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { type LaunchSpec, messageOf } from '../../core/index.js';
import { ifExists } from '../../util/errors.js';
import { stillRunning } from '../process.js';
import { readDataFile } from './data-file.js';
import { writeDurably } from './durable-file.js';
import type { LastStep } from './last-step.js';
import { type Layout, unknownState } from './layout.js';
import { processFacts, type ProcessFacts } from './process-facts.js';

/** The stored record of a server or tool that rollgate started. */
export type PidRecord = Pick<ProcessFacts, 'pid' | 'token'>;

/** How far a process's start time may be off: the kernel reports it relative to a boot time in whole seconds. */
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
  return recorded && (await worksIn(layout, recorded)) ? recorded : fromPidFile(layout, launch);
}

/** Like {@link locateProcess}, but reports every failure as HOST_UNKNOWN. */
export const findServer = (layout: Layout, launch: LaunchSpec): Promise<ProcessFacts | undefined> =>
  locateProcess(layout, launch).catch((error: unknown) => {
    throw unknownState(layout, messageOf(error));
  });

export async function recordProcess(layout: Layout, facts: ProcessFacts, { move }: LastStep): Promise<void> {
  const record: PidRecord = { pid: facts.pid, token: facts.token };
  await writeDurably(layout.pid, `${JSON.stringify(record)}\n`, { mode: 0o644, move });
}

/** The process that we started, as long as it lives. */
async function recordedProcess(layout: Layout): Promise<ProcessFacts | undefined> {
  const text = await ifExists(readFile(layout.pid, 'utf8'));
  if (text === undefined) return undefined;
  const record = JSON.parse(text) as PidRecord;
  const facts = await processFacts(record.pid);
  return facts?.token === record.token ? facts : undefined;
}

/** A copy of the node's directory has the record of the original's process. */
async function worksIn(layout: Layout, { cwd, commandLine }: ProcessFacts): Promise<boolean> {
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
  // PostgreSQL in single-user mode writes a negative number: a process has the data, but not the server.
  if (!/^[1-9]\d*$/.test(firstLine)) {
    throw new Error(
      `the first line of ${launch.pidFile} is ${JSON.stringify(firstLine)}, which is not a valid process ID`,
    );
  }
  const facts = await processFacts(Number(firstLine));
  if (!facts?.programs.includes(basename(launch.executable))) return undefined;
  if (await worksIn(layout, facts)) return facts;
  // A process that is younger than the PID file has only reused the ID.
  if (facts.startedAt.getTime() > file.modifiedAt.getTime() + startTimeErrorMs) return undefined;
  throw new Error(
    `${launch.pidFile} refers to process ${facts.pid} (${facts.programs.join(' ')}), which does not appear to use data directory ${layout.dataDir}`,
  );
}

/** `-D /data/pg-1` mentions /data/pg-1, and not /data/pg. */
function mentions(text: string, path: string): boolean {
  const at = text.indexOf(path);
  if (at < 0) return false;
  const next = text[at + path.length];
  return next === undefined || next === ' ' || next === '/' || mentions(text.slice(at + 1), path);
}

/**
 * @param what completes "cannot ...", for example `install version 1.0`
 * @throws HOST_UNKNOWN when the node runs, and when it is not known whether it does
 */
export async function requireStopped(layout: Layout, launch: LaunchSpec, what: string): Promise<void> {
  const found = await findServer(layout, launch);
  if (found) throw unknownState(layout, stillRunning(what, found.pid));
}

/** Without a launch specification only our own record shows whether the node's process runs. */
export async function requireNoneRecorded(layout: Layout, what: string): Promise<void> {
  const found = await recordedProcess(layout);
  if (found) throw unknownState(layout, stillRunning(what, found.pid));
}
