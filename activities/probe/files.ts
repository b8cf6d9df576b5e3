import { randomUUID } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { RollgateError } from '../../core/index.js';
import type { ClusterSpec } from '../../core/spec.js';
import { ifExists } from '../../adapters/util/errors.js';
import type { Assignment } from './groups.js';
import { isRecord } from '../../core/api/shapes.js';

export interface ProbeLayout {
  readonly directory: string;
  readonly config: string;
  readonly log: string;
  /** Contains the time at which the probe exits unless a worker renews the lease. */
  readonly lease: string;
  /** The probe exits if this file exists, which also works where signals cannot reach the process. */
  readonly stop: string;
  /** Contains the time at which a worker first requested the stop. */
  readonly stopped: string;
  /** The directory with a claim file and a heartbeat file for each start of the probe process. */
  readonly sessions: string;
  /** The samples of the server's transaction counters. */
  readonly counters: string;
  readonly writer: (writer: number) => string;
  /** Returns one journal path per replication group, or a single path if there are no groups. */
  readonly readers: (assigned: Pick<Assignment, 'groups'>) => string[];
}

export function probeLayout(artifacts: string, runId: string): ProbeLayout {
  if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/.test(runId)) {
    throw new RollgateError(
      'INTERNAL',
      `run ID "${runId}" is not valid as a directory name for the probe journals`,
      'Report this as a bug. The write probe was not started.',
    );
  }
  return probeLayoutAt(join(artifacts, runId, 'probe'));
}

export function probeLayoutAt(directory: string): ProbeLayout {
  return {
    directory,
    config: join(directory, 'config.json'),
    log: join(directory, 'probe.log'),
    lease: join(directory, 'lease'),
    stop: join(directory, 'stop'),
    stopped: join(directory, 'stopped'),
    sessions: join(directory, 'sessions'),
    counters: join(directory, 'counters.ndjson'),
    writer: (writer) => join(directory, `writer-${writer}.journal`),
    readers: ({ groups }) =>
      (groups?.map((_, i) => `reader-${i}`) ?? ['reader']).map((name) => join(directory, `${name}.journal`)),
  };
}

/** The cluster is already parsed. The schema for users' files would reject its durations, which are now numbers. */
const ParsedCluster = z.custom<ClusterSpec>((value) => isRecord(value) && Array.isArray(value['nodes']));

/** The configuration contains references to secrets, never their values. */
export const ProbeConfig = z.object({
  runId: z.string().min(1),
  cluster: ParsedCluster,
  /** The target cluster of a major upgrade, which receives the writes after the cutover. */
  also: ParsedCluster.optional(),
  writers: z.int().min(1),
  /**
   * The replication groups (shards). Writer `w` uses only `groups[w % groups.length]`. If absent, all clients
   * use the whole cluster.
   */
  groups: z.array(z.string()).min(2).readonly().optional(),
  /** The delay after each acknowledged request. Like the request `timeout`, it is in milliseconds. */
  interval: z.number().min(0),
  timeout: z.number().min(1),
});
export type ProbeConfig = z.infer<typeof ProbeConfig>;

export const writeConfig = (layout: ProbeLayout, config: ProbeConfig): Promise<void> =>
  replaceFile(layout.config, `${JSON.stringify(config, null, 2)}\n`);

/** @param expiresAt The time in epoch milliseconds. */
export const writeLease = (layout: ProbeLayout, expiresAt: number): Promise<void> =>
  replaceFile(layout.lease, String(expiresAt));

/** Replaces a file atomically, because a running probe may read it at any time. */
async function replaceFile(path: string, text: string): Promise<void> {
  const tempPath = `${path}.${randomUUID()}.tmp`;
  await writeFile(tempPath, text, { mode: 0o600 });
  await rename(tempPath, path);
}

export async function readConfig(layout: ProbeLayout): Promise<ProbeConfig> {
  try {
    return ProbeConfig.parse(JSON.parse(await readFile(layout.config, 'utf8')));
  } catch (error) {
    throw new RollgateError(
      'PROBE_FAILED',
      `probe configuration file ${layout.config} is missing, unreadable or invalid`,
      "Check that the run's directory exists under the worker's --artifacts directory and that the worker can read it.",
      { cause: error },
    );
  }
}

export const readOptionalText = (path: string): Promise<string | undefined> =>
  ifExists(readFile(path, 'utf8'));
