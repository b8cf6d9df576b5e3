import { resolve } from 'node:path';
import {
  type EffectContext,
  type Host,
  type HostStatus,
  type LaunchSpec,
  messageOf,
  type NodeSpec,
  RollgateError,
} from '../../core/index.js';
import {
  createKeptDigest,
  inspectArtifact,
  readInstalled,
  requireArtifact,
  requireDirectory,
  swapInstalled,
} from './artifact.js';
import { adoptData, copyData } from './copy-data.js';
import { dataFacts, makeDataDirectory, moveDataAside } from './data-directory.js';
import { readDataFile, readHead, removeDataFile, writeDataFile } from './data-file.js';
import { acquireLock, holderOf, releaseLock } from '../run-lock.js';
import { lockFileOf } from './holder.js';
import { appendToJournal, stoppedByUs } from './journal.js';
import { lastStep } from './last-step.js';
import { type Layout, layoutOf, unknownState } from './layout.js';
import { changeMode, readMode } from './mode.js';
import { placeObstacles, signalObstacles } from './obstacles.js';
import { ownerOf } from './run-as.js';
import { locateProcess, requireStopped } from './running-process.js';
import { notRunnable } from './runnable.js';
import { makeScratchDirectory, removeScratch, scratchNode } from './scratch.js';
import { startNode } from './start.js';
import { stopNode } from './stop.js';
import { runTool } from './tool.js';

interface LocalHostDeps {
  readonly now?: () => Date;
  /** How long a process must live to count as started, ms; default 250. */
  readonly startGraceMs?: number;
}

/**
 * A node that is a process on the worker's own machine: started detached, so that it outlives the worker, and
 * found again by any later worker. One directory a node holds what is installed (`current`), the log
 * (`log/node.log`) and the record of every change (`rollgate/journal.ndjson`).
 *
 * Every method throws HOST_UNKNOWN where the host did not let it look or act, besides the codes of the port.
 */
export function createLocalHost(deps: LocalHostDeps = {}): Host {
  const now = deps.now ?? (() => new Date());
  const graceMs = deps.startGraceMs ?? 250;
  const keptDigest = createKeptDigest();

  return {
    status: (node, launch) => statusOf(layoutOf(node), launch),

    claim: (node, ctx) => onHost(node, ctx, (layout) => lastStep(layout, ctx).claim()),

    holder: (node, ctx) => onHost(node, ctx, (layout) => holderOf(lockFileOf(layout))),
    hold: (node, holder, ctx) => onHost(node, ctx, (layout) => acquireLock(lockFileOf(layout), holder)),
    release: (node, runId, ctx) => onHost(node, ctx, (layout) => releaseLock(lockFileOf(layout), runId)),

    obstacles: (node, launch, _artifacts, ctx) =>
      onHost(node, ctx, async (layout) => [
        ...(await placeObstacles(layout)),
        ...(await signalObstacles(layout, launch)),
      ]),

    async verifyArtifact(node, version, artifact, ctx, launch) {
      const state = await inspectArtifact(artifact, () => ctx.heartbeat(), keptDigest);
      const failing =
        state.kind === 'ok' && launch && artifact?.path !== undefined
          ? await notRunnable(layoutOf(node), artifact.path, launch, ctx)
          : undefined;
      return { node: node.id, version, state: failing ?? state };
    },

    stop: (node, launch, options, ctx) =>
      onHost(node, ctx, (layout) => stopNode(now, layout, launch, options, ctx)),

    install: (node, version, artifact, launch, ctx) =>
      onReadyHost(node, ctx, async (layout) => {
        const declared = await requireArtifact(node.id, version, artifact, () => ctx.heartbeat(), keptDigest);
        const former = await readInstalled(layout);
        const path = resolve(declared.path);
        if (former?.version === version && former.artifact === path) return;
        await requireStopped(layout, launch, `install version ${version}`);
        await swapInstalled(layout, { version, artifact: path }, lastStep(layout, ctx));
        const detail = { version, former: former?.version ?? null, sha256: declared.sha256 ?? null };
        await appendToJournal(layout, ctx, now, { action: 'install', detail });
      }),

    start: (node, launch, ctx) =>
      onReadyHost(node, ctx, (layout) => startNode({ now, graceMs }, layout, launch, ctx)),

    installed: (node, ctx) =>
      onHost(node, ctx, async (layout) => {
        await ownerOf(layout);
        return (await readInstalled(layout))?.version;
      }),

    readFile: (node, path, ctx) =>
      onHost(node, ctx, async (layout) => (await readDataFile(layout, path))?.content),

    readHead: (node, of, ctx) => onHost(node, ctx, (layout) => readHead(layout, of)),

    writeFile: (node, path, content, ctx) =>
      onHost(node, ctx, async (layout) => {
        if (!(await writeDataFile(layout, path, content, lastStep(layout, ctx)))) return;
        // The path alone: what is written may hold a secret.
        await appendToJournal(layout, ctx, now, { action: 'write', detail: { path } });
      }),

    removeFile: (node, path, ctx) =>
      onHost(node, ctx, async (layout) => {
        if (!(await removeDataFile(layout, path, lastStep(layout, ctx)))) return;
        await appendToJournal(layout, ctx, now, { action: 'remove', detail: { path } });
      }),

    readMode: (node, ctx) => onHost(node, ctx, readMode),

    writeMode: (node, record, ctx) =>
      onReadyHost(node, ctx, (layout) => changeMode(now, layout, record, ctx)),

    scratchNode,

    programsFor: (node, version, artifact) =>
      Promise.resolve().then(() => requireDirectory(node.id, version, artifact)),

    dataFacts: (node, ctx, below) => onHost(node, ctx, (layout) => dataFacts(layout, ctx, below)),

    copyData: (from, to, launch, ctx) =>
      onReadyHost(to, ctx, (layout) => copyData(now, layoutOf(from), layout, launch, ctx)),

    makeDataDirectory: (node, ctx) => onReadyHost(node, ctx, (layout) => makeDataDirectory(now, layout, ctx)),

    moveDataAside: (node, suffix, launch, ctx) =>
      onHost(node, ctx, (layout) => moveDataAside(now, layout, suffix, launch, ctx)),

    adoptData: (from, to, ctx) =>
      onReadyHost(to, ctx, (layout) => adoptData(now, layoutOf(from), layout, ctx)),

    removeScratch: (node, ctx) => onHost(node, ctx, (layout) => removeScratch(now, layout, ctx)),

    runTool: (node, tool, ctx) => onReadyHost(node, ctx, (layout) => runTool(layout, tool, ctx)),
  };
}

async function statusOf(layout: Layout, launch: LaunchSpec): Promise<HostStatus> {
  try {
    const version = (await readInstalled(layout))?.version;
    const located = await locateProcess(layout, launch);
    switch (located.kind) {
      case 'unknown':
        return located;
      case 'stopped':
        return { kind: 'stopped', version, ours: await stoppedByUs(layout, launch) };
      case 'running': {
        const { pid, startedAt } = located.process;
        return { kind: 'running', pid, startedAt: startedAt.toISOString(), version };
      }
    }
  } catch (error) {
    return { kind: 'unknown', reason: messageOf(error) };
  }
}

/** Errors of the operating system become HOST_UNKNOWN; a cancellation stays what it is. */
async function onHost<T>(
  node: NodeSpec,
  ctx: EffectContext,
  act: (layout: Layout) => Promise<T>,
): Promise<T> {
  const layout = layoutOf(node);
  try {
    return await act(layout);
  } catch (error) {
    if (error instanceof RollgateError) throw error;
    ctx.signal.throwIfAborted();
    throw unknownState(layout, messageOf(error), error);
  }
}

/** The same for what needs the node's directory, which is made first if it is one of ours for scratch work. */
function onReadyHost<T>(node: NodeSpec, ctx: EffectContext, act: (layout: Layout) => Promise<T>): Promise<T> {
  return onHost(node, ctx, async (layout) => {
    await makeScratchDirectory(layout);
    return act(layout);
  });
}
