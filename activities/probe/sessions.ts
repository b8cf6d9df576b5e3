import { link, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { RollgateError } from '../../core/index.js';
import { inspectProcess } from '../../adapters/hosts/local/process-facts.js';
import { errorCode, ifExists } from '../../adapters/util/errors.js';
import { type ProbeHeartbeat, readHeartbeat } from './client.js';
import type { ProbeLayout } from './files.js';

/*
 * Ensures that only one write probe process per run appends to the journals. Each process claims the next
 * session number with a file, from which workers also determine whether it is still alive.
 */

const Claim = z.object({
  session: z.int().min(1),
  pid: z.int().min(1),
  /** Derived from the start time of the process, to detect a reused PID. */
  token: z.string().min(1),
  host: z.string(),
  /** How long the last write may take after a stop request, in milliseconds. */
  timeout: z.number(),
});
type Claim = z.infer<typeof Claim>;

/** One lifetime of the probe process, with its latest heartbeat. */
export interface Session extends Claim {
  readonly beat: ProbeHeartbeat | undefined;
  /** `elsewhere` means that heartbeats show a process running on another host or in another container. */
  readonly state: 'alive' | 'elsewhere' | 'gone';
}

/** A process on another host counts as alive for this long after its last heartbeat. */
const remoteTimeoutMs = 10_000;

const claimPath = (layout: ProbeLayout, session: number): string => join(layout.sessions, `${session}.json`);

export async function sessionNumbers(layout: ProbeLayout): Promise<number[]> {
  const names = (await ifExists(readdir(layout.sessions))) ?? [];
  return names
    .flatMap((name) => /^(\d+)\.json$/.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}

/** Returns the only session that can be alive, or `undefined` if no probe has started. */
export async function latestSession(layout: ProbeLayout): Promise<Session | undefined> {
  const latest = (await sessionNumbers(layout)).at(-1);
  if (latest === undefined) return undefined;
  const claim = Claim.parse(JSON.parse(await readFile(claimPath(layout, latest), 'utf8')));
  const beat = await readHeartbeat(layout, latest);
  return { ...claim, beat, state: await checkLiveness(claim, beat) };
}

async function checkLiveness(claim: Claim, beat: ProbeHeartbeat | undefined): Promise<Session['state']> {
  if (claim.host !== hostname()) {
    const recent = beat !== undefined && Date.now() - beat.at < remoteTimeoutMs;
    return recent && beat.stage !== 'ended' ? 'elsewhere' : 'gone';
  }
  return (await inspectProbeProcess(claim.pid))?.token === claim.token ? 'alive' : 'gone';
}

/** @throws PROBE_FAILED if the process cannot be inspected, so that its state is unknown. */
async function inspectProbeProcess(pid: number) {
  try {
    return await inspectProcess(pid);
  } catch (error) {
    throw new RollgateError(
      'PROBE_FAILED',
      `could not determine whether process ${pid} is the write probe for this run`,
      'Run all workers on this host as the same user.',
      { cause: error },
    );
  }
}

/**
 * Claims the journals for this process. The claim file is hard-linked atomically under the next session
 * number, so only one of several competing processes succeeds.
 * @returns The session number, or `undefined` if another process still owns the journals.
 */
export async function claimSession(layout: ProbeLayout, timeout: number): Promise<number | undefined> {
  const self = await inspectProbeProcess(process.pid);
  if (!self) throw new Error('the probe could not read its own process information');
  const tempPath = join(layout.sessions, `claim-${process.pid}.tmp`);
  try {
    for (;;) {
      const latest = await latestSession(layout);
      if (latest && latest.state !== 'gone') return undefined;
      const session = (latest?.session ?? 0) + 1;
      const claim = { session, pid: process.pid, token: self.token, host: hostname(), timeout };
      await writeFile(tempPath, `${JSON.stringify(claim)}\n`, { mode: 0o600 });
      if (await tryLink(tempPath, claimPath(layout, session))) return session;
    }
  } finally {
    await rm(tempPath, { force: true });
  }
}

async function tryLink(tempPath: string, path: string): Promise<boolean> {
  try {
    await link(tempPath, path);
    return true;
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return false;
    throw error;
  }
}
