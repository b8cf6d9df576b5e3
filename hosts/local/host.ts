import { resolve } from 'node:path';
import {
  type EffectContext,
  bindHost,
  type HostLookup,
  type HostStatus,
  type LaunchSpec,
  messageOf,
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
export function createLocalHost(deps: LocalHostDeps = {}): HostLookup {
  const now = deps.now ?? (() => new Date());
  const graceMs = deps.startGraceMs ?? 250;
  const keptDigest = createKeptDigest();

  return (node) => {
    const layout = layoutOf(node);
    return bindHost(node, {
      lifecycle: {
        status: (launch) => statusOf(layout, launch),
        start: (launch, ctx) =>
          onReadyHost(layout, ctx, () => startNode({ now, graceMs }, layout, launch, ctx)),
        stop: (launch, options, ctx) =>
          onHost(layout, ctx, () => stopNode(now, layout, launch, options, ctx)),
        preflight: (launch, _artifacts, ctx) =>
          onHost(layout, ctx, async () => [
            ...(await placeObstacles(layout)),
            ...(await signalObstacles(layout, launch)),
          ]),
      },
      software: {
        installedVersion: (ctx) =>
          onHost(layout, ctx, async () => {
            await ownerOf(layout);
            return (await readInstalled(layout))?.version;
          }),
        async verify(version, artifact, ctx, launch) {
          const state = await inspectArtifact(artifact, () => ctx.heartbeat(), keptDigest);
          const failing =
            state.kind === 'ok' && launch && artifact?.path !== undefined
              ? await notRunnable(layout, artifact.path, launch, ctx)
              : undefined;
          return { node: node.id, version, state: failing ?? state };
        },
        install: (version, artifact, launch, ctx) =>
          onReadyHost(layout, ctx, async () => {
            const declared = await requireArtifact(
              node.id,
              version,
              artifact,
              () => ctx.heartbeat(),
              keptDigest,
            );
            const former = await readInstalled(layout);
            const path = resolve(declared.path);
            if (former?.version === version && former.artifact === path) return;
            await requireStopped(layout, launch, `install version ${version}`);
            await swapInstalled(layout, { version, artifact: path }, lastStep(layout, ctx));
            const detail = { version, former: former?.version ?? null, sha256: declared.sha256 ?? null };
            await appendToJournal(layout, ctx, now, { action: 'install', detail });
          }),
      },
      lock: {
        claim: (ctx) => onHost(layout, ctx, () => lastStep(layout, ctx).claim()),
        holder: (ctx) => onHost(layout, ctx, () => holderOf(lockFileOf(layout))),
        acquire: (holder, ctx) => onHost(layout, ctx, () => acquireLock(lockFileOf(layout), holder)),
        release: (runId, ctx) => onHost(layout, ctx, () => releaseLock(lockFileOf(layout), runId)),
      },
      files: {
        read: (path, ctx) => onHost(layout, ctx, async () => (await readDataFile(layout, path))?.content),
        readHead: (of, ctx) => onHost(layout, ctx, () => readHead(layout, of)),
        write: (path, content, ctx) =>
          onHost(layout, ctx, async () => {
            if (!(await writeDataFile(layout, path, content, lastStep(layout, ctx)))) return;
            // The path alone: what is written may hold a secret.
            await appendToJournal(layout, ctx, now, { action: 'write', detail: { path } });
          }),
        remove: (path, ctx) =>
          onHost(layout, ctx, async () => {
            if (!(await removeDataFile(layout, path, lastStep(layout, ctx)))) return;
            await appendToJournal(layout, ctx, now, { action: 'remove', detail: { path } });
          }),
      },
      data: {
        inspect: (ctx, below) => onHost(layout, ctx, () => dataFacts(layout, ctx, below)),
        create: (ctx) => onReadyHost(layout, ctx, () => makeDataDirectory(now, layout, ctx)),
        moveAside: (suffix, launch, ctx) =>
          onHost(layout, ctx, () => moveDataAside(now, layout, suffix, launch, ctx)),
        readMode: (ctx) => onHost(layout, ctx, () => readMode(layout)),
        writeMode: (record, ctx) => onReadyHost(layout, ctx, () => changeMode(now, layout, record, ctx)),
      },
      exec: { run: (tool, ctx) => onReadyHost(layout, ctx, () => runTool(layout, tool, ctx)) },
      scratch: {
        node: (name) => scratchNode(node, name),
        fetchBinaries: (version, artifact) =>
          Promise.resolve().then(() => requireDirectory(node.id, version, artifact)),
      },
      copies: {
        copyTo: (to, launch, ctx) =>
          onReadyHost(layoutOf(to), ctx, () => copyData(now, layout, layoutOf(to), launch, ctx)),
        moveTo: (to, ctx) => onReadyHost(layoutOf(to), ctx, () => adoptData(now, layout, layoutOf(to), ctx)),
        removeScratch: (ctx) => onHost(layout, ctx, () => removeScratch(now, layout, ctx)),
      },
    });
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
async function onHost<T>(layout: Layout, ctx: EffectContext, act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (error instanceof RollgateError) throw error;
    ctx.signal.throwIfAborted();
    throw unknownState(layout, messageOf(error), error);
  }
}

/** The same for what needs the node's directory, which is made first if it is one of ours for scratch work. */
function onReadyHost<T>(layout: Layout, ctx: EffectContext, act: () => Promise<T>): Promise<T> {
  return onHost(layout, ctx, async () => {
    await makeScratchDirectory(layout);
    return act();
  });
}
