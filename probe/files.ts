import { randomUUID } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { RollgateError } from '../core/index.js';
import { ClusterSpec } from '../core/spec.js';
import { ifExists } from '../util/errors.js';
import type { Assignment } from './groups.js';

/** Where the probe of one run keeps what it is told and what it has seen. */
export interface ProbeLayout {
  readonly directory: string;
  readonly config: string;
  readonly log: string;
  /** Until when the probe may live without being asked for again. */
  readonly lease: string;
  /** Its presence ends the probe, also one that signals do not reach. */
  readonly stop: string;
  /** When the probe was stopped. */
  readonly stopped: string;
  readonly sessions: string;
  readonly writer: (writer: number) => string;
  /** One for each group, in their order; without groups, one. */
  readonly readers: (assigned: Pick<Assignment, 'groups'>) => string[];
}

/** @throws INTERNAL for a run id that is no plain file name */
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
    writer: (writer) => join(directory, `writer-${writer}.journal`),
    readers: ({ groups }) =>
      (groups?.map((_, i) => `reader-${i}`) ?? ['reader']).map((name) => join(directory, `${name}.journal`)),
  };
}

/** What the probe's process is told. Secrets are in it as references only. */
export const ProbeConfig = z.object({
  runId: z.string().min(1),
  cluster: ClusterSpec,
  /** A second cluster, to which the writes may move. */
  also: ClusterSpec.optional(),
  writers: z.int().min(1),
  /** See {@link Assignment}. */
  groups: z.array(z.string()).min(2).readonly().optional(),
  interval: z.number().min(0),
  timeout: z.number().min(1),
});
export type ProbeConfig = z.infer<typeof ProbeConfig>;

export const writeConfig = (layout: ProbeLayout, config: ProbeConfig): Promise<void> =>
  replaceFile(layout.config, `${JSON.stringify(config, null, 2)}\n`);

/** @param until ms since 1970 */
export const writeLease = (layout: ProbeLayout, until: number): Promise<void> =>
  replaceFile(layout.lease, String(until));

/** A probe that runs reads the file at any moment: it must never find half of one. */
async function replaceFile(path: string, text: string): Promise<void> {
  const draft = `${path}.${randomUUID()}.tmp`;
  await writeFile(draft, text, { mode: 0o600 });
  await rename(draft, path);
}

/** @throws PROBE_FAILED when it is absent or not what {@link writeConfig} writes */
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

/** Returns the text of a file, or undefined if the file does not exist. */
export const textOf = (path: string): Promise<string | undefined> => ifExists(readFile(path, 'utf8'));
