import {
  bindHost,
  type EffectContext,
  type HostLookup,
  type HostStatus,
  type LaunchSpec,
  messageOf,
  RollgateError,
  type ToolRun,
} from '../../core/index.js';
import { acquireLock, holderOf, releaseLock } from '../records/run-lock.js';
import { checkRunnable, requireDirectory } from '../verify-artifact.js';
import { createKeptDigest, inspectArtifact, installVersion, readInstalled } from './artifact.js';
import { adoptData, copyData } from './copy-data.js';
import { dataFacts, makeDataDirectory, moveDataAside } from './data-directory.js';
import { readDataFile, readHead, setDataFile } from './data-file.js';
import { lockFileOf } from './holder.js';
import { stoppedByUs } from './journal.js';
import { lastStep } from './last-step.js';
import { type Layout, layoutOf, type LocalNode, unknownState } from './layout.js';
import { changeMode, readMode } from './mode.js';
import { placeObstacles, signalObstacles } from './obstacles.js';
import { ownerOf } from './run-as.js';
import { locateProcess } from './running-process.js';
import { makeScratchDirectory, removeScratch, scratchNode } from './scratch.js';
import { startNode } from './start.js';
import { stopNode } from './stop.js';
import { runTool, whyToolFails } from './tool.js';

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
    const bind = (ctx: EffectContext, paths = layout): LocalNode => ({ ...paths, ctx, now });
    return bindHost(node, {
      lifecycle: {
        status: (launch) => statusOf(layout, launch),
        start: (launch, ctx) => onReadyHost(bind(ctx), (local) => startNode(local, launch, graceMs)),
        stop: (launch, options, ctx) => onHost(bind(ctx), (local) => stopNode(local, launch, options)),
        preflight: (launch, _artifacts, ctx) =>
          onHost(bind(ctx), async () => [
            ...(await placeObstacles(layout)),
            ...(await signalObstacles(layout, launch)),
          ]),
      },
      software: {
        installedVersion: (ctx) =>
          onHost(bind(ctx), async () => {
            await ownerOf(layout);
            return (await readInstalled(layout))?.version;
          }),
        async verify(version, artifact, ctx, launch) {
          const state = await inspectArtifact(artifact, () => ctx.heartbeat(), keptDigest);
          const whyFails = (tool: ToolRun) => whyToolFails(bind(ctx), tool);
          return { node: node.id, version, state: await checkRunnable(state, artifact, launch, whyFails) };
        },
        install: (version, artifact, launch, ctx) =>
          onReadyHost(bind(ctx), (local) => installVersion(local, version, artifact, launch, keptDigest)),
      },
      lock: {
        claim: (ctx) => onHost(bind(ctx), (local) => lastStep(local, ctx).claim()),
        holder: (ctx) => onHost(bind(ctx), () => holderOf(lockFileOf(layout))),
        acquire: (holder, ctx) => onHost(bind(ctx), () => acquireLock(lockFileOf(layout), holder)),
        release: (runId, ctx) => onHost(bind(ctx), () => releaseLock(lockFileOf(layout), runId)),
      },
      files: {
        read: (path, ctx) => onHost(bind(ctx), async () => (await readDataFile(layout, path))?.content),
        readHead: (of, ctx) => onHost(bind(ctx), (local) => readHead(local, of)),
        write: (path, content, ctx) => onHost(bind(ctx), (local) => setDataFile(local, path, content)),
        remove: (path, ctx) => onHost(bind(ctx), (local) => setDataFile(local, path, undefined)),
      },
      data: {
        inspect: (ctx, below) => onHost(bind(ctx), (local) => dataFacts(local, below)),
        create: (ctx) => onReadyHost(bind(ctx), makeDataDirectory),
        moveAside: (suffix, launch, ctx) =>
          onHost(bind(ctx), (local) => moveDataAside(local, suffix, launch)),
        readMode: (ctx) => onHost(bind(ctx), readMode),
        writeMode: (record, ctx) => onReadyHost(bind(ctx), (local) => changeMode(local, record)),
      },
      exec: { run: (tool, ctx) => onReadyHost(bind(ctx), (local) => runTool(local, tool)) },
      scratch: {
        node: (name) => scratchNode(node, name),
        fetchBinaries: (version, artifact) =>
          Promise.resolve().then(() => requireDirectory(node.id, version, artifact)),
      },
      copies: {
        copyTo: (to, launch, ctx) =>
          onReadyHost(bind(ctx, layoutOf(to)), (target) => copyData(bind(ctx), target, launch)),
        moveTo: (to, ctx) => onReadyHost(bind(ctx, layoutOf(to)), (target) => adoptData(bind(ctx), target)),
        removeScratch: (ctx) => onHost(bind(ctx), removeScratch),
      },
    });
  };
}

async function statusOf(layout: Layout, launch: LaunchSpec): Promise<HostStatus> {
  try {
    const version = (await readInstalled(layout))?.version;
    const server = await locateProcess(layout, launch);
    if (!server) return { kind: 'stopped', version, ours: await stoppedByUs(layout, launch) };
    return { kind: 'running', pid: server.pid, startedAt: server.startedAt.toISOString(), version };
  } catch (error) {
    return { kind: 'unknown', reason: messageOf(error) };
  }
}

/** Errors of the operating system become HOST_UNKNOWN; a cancellation stays what it is. */
async function onHost<T>(local: LocalNode, act: (local: LocalNode) => Promise<T>): Promise<T> {
  try {
    return await act(local);
  } catch (error) {
    if (error instanceof RollgateError) throw error;
    local.ctx.signal.throwIfAborted();
    throw unknownState(local, messageOf(error), error);
  }
}

/** The same for what needs the node's directory, which is made first if it is one of ours for scratch work. */
function onReadyHost<T>(local: LocalNode, act: (local: LocalNode) => Promise<T>): Promise<T> {
  return onHost(local, async () => {
    await makeScratchDirectory(local);
    return act(local);
  });
}
