import { link, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { z } from 'zod';
import { describeHolder, type Holder, isAnothers, RollgateError } from '../../core/index.js';
import { fileErrorCode, flushDirectory, unlessAbsent, writeDurably } from './durable-file.js';
import { type Layout, unknownState } from './layout.js';

const HolderFile = z.object({
  cluster: z.string(),
  temporal: z.string(),
  runId: z.string(),
  workflowId: z.string().optional(),
  since: z.string(),
}) satisfies z.ZodType<Holder>;

export const parseHolder = (text: string): Holder => HolderFile.parse(JSON.parse(text));

/** @returns the run that works on the data; `undefined`: none */
export async function holderOf(layout: Layout): Promise<Holder | undefined> {
  const text = await unlessAbsent(() => readFile(layout.holder, 'utf8'));
  if (text === undefined) return undefined;
  try {
    return parseHolder(text);
  } catch (error) {
    throw unknownState(layout, `${layout.holder} cannot be understood`, error);
  }
}

/** Idempotent. {@link isAnothers} decides whether an existing lock is taken over. */
export async function holdData(layout: Layout, holder: Holder): Promise<void> {
  const own = `${layout.holder}.${holder.runId}`;
  await writeDurably(own, `${JSON.stringify(holder)}\n`, { mode: 0o644 });
  try {
    for (;;) {
      const found = await holderOf(layout);
      if (found && isAnothers(found, holder)) throw dataHeld(layout.node, layout.holder, found, holder);
      if (found?.runId === holder.runId) return;
      if (found) await rm(layout.holder, { force: true });
      // It fails where another one has been quicker.
      if (await linked(own, layout.holder)) break;
    }
    await flushDirectory(dirname(layout.holder));
  } finally {
    await rm(own, { force: true });
  }
}

export async function releaseData(layout: Layout, runId: string): Promise<void> {
  if ((await holderOf(layout))?.runId !== runId) return;
  await rm(layout.holder, { force: true });
  await flushDirectory(dirname(layout.holder));
}

async function linked(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch (error) {
    if (fileErrorCode(error) === 'EEXIST') return false;
    throw error;
  }
}

export const dataHeld = (node: string, path: string, found: Holder, holder: Holder): RollgateError => {
  const { message, remedy } = describeHolder(node, found, holder);
  return new RollgateError('DATA_HELD', message, `${remedy} It stands in ${path}.`);
};
