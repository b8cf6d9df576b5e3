import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import {
  bindHost,
  type EffectContext,
  type HostLookup,
  type LaunchSpec,
  messageOf,
  type Obstacle,
  RollgateError,
  type ToolRun,
} from '../../core/index.js';
import { callOffErrand, lasts, setErrand } from '../../shell/watchdog.js';
import type { RunScript } from '../../shell/scripts.js';
import { ConnectionLost } from '../../shell/shell.js';
import { acquireLock, holderOf, releaseLock } from '../records/run-lock.js';
import { checkRunnable } from '../verify-artifact.js';
import { rootCommands } from './access.js';
import { dataFacts, makeDataDirectory, moveDataAside } from './data-directory.js';
import { claimNode, lockFileOf, readDataFile, readHead, setDataFile } from './data-files.js';
import { floatingObstacles } from './floating.js';
import { printIdentity } from './identity.js';
import { createMachines, type Machine } from './machine.js';
import { changeMode, readMode } from './mode.js';
import { pacemakerObstacles } from './pacemaker.js';
import { installerOf } from './package/registry.js';
import { holdRestarts, releaseRestarts, restartObstacles } from './restarts.js';
import { heldObstacles } from './package/held.js';
import { missingRights } from './rights.js';
import { quickenRoutes } from './routes.js';
import { serviceObstacles } from './runs-node.js';
import { fetchPrograms, scratchNode } from './scratch.js';
import { endService } from './service/end.js';
import { nextStart } from './service/next-start.js';
import { requireStopped, startNode, statusOf, stopNode } from './service/run.js';
import { runTool, whyToolFails } from './tool.js';
import { ShellUnavailable, unknownHost } from './unknown.js';

interface InstalledHostDeps {
  /** Of the worker: for copies of data. Default: below its temporary directory. */
  readonly scratch?: string;
}

/** A look may be taken again; one lost connection is no reason to know nothing. */
async function look<T>(at: () => Promise<T>): Promise<T> {
  try {
    return await at();
  } catch (error) {
    if (error instanceof RollgateError && error.cause instanceof ConnectionLost) return at();
    throw error;
  }
}

/**
 * A node on a machine that is run as it was before rollgate came. Where the machine is (`machine/`), what runs the node there
 * (`service/`) and what installs its versions (`package/`) are chosen apart. Nothing of ours is installed there. Beside its
 * data lie the token of the latest effect, the journal of every change and, during a run, its name and what it has stopped.
 */
export function createInstalledHost({
  scratch = join(tmpdir(), `rollgate-copies-${userInfo().username}`),
}: InstalledHostDeps = {}): HostLookup {
  const machineOf = createMachines();

  return (node) => {
    const bind = (ctx: EffectContext): Machine => machineOf(node, ctx);
    return bindHost(node, {
      lifecycle: {
        usesServiceConfig: true,
        async status(launch, ctx) {
          try {
            return await look(() => statusOf(bind(ctx), launch));
          } catch (error) {
            ctx.signal.throwIfAborted();
            return { kind: 'unknown', reason: messageOf(error) };
          }
        },
        start: (launch, ctx) => startNode(bind(ctx), launch),
        async stop(launch, options, ctx) {
          const machine = bind(ctx);
          await stopNode(machine, launch, options);
          if (options.wholly) await endService(machine, options.timeoutMs);
        },
        nextStart: (ctx) => look(() => nextStart(bind(ctx))),
        async identify(ctx) {
          const machine = bind(ctx);
          // Such a node is usually a container, which its own commands may recreate at every start.
          if (machine.machine.kind === 'command' && machine.service.kind === 'command') return undefined;
          return (await look(() => machine.queryAsOwner('read the host identity', printIdentity, []))).trim();
        },
        async preflight(launch, artifacts, ctx) {
          const machine = bind(ctx);
          const rights = look(() => missingRights(machine, rootCommands(machine, artifacts)));
          const found = [
            look(() => heldObstacles(machine, artifacts)),
            look(() => restartObstacles(machine)),
            look(() => serviceObstacles(machine, launch)),
            look(() => errandObstacles(machine, launch)),
            look(() => floatingObstacles(machine, node.address)),
            look(() => pacemakerObstacles(machine)),
          ];
          // Who may not act as the owner of the data sees little: the rights are then what has to be said.
          const unlessForRights = async (error: unknown): Promise<Obstacle[]> => {
            if (error instanceof ShellUnavailable && (await rights).some((o) => o.code === 'HOST_RIGHTS'))
              return [];
            throw error;
          };
          return (await Promise.all([rights, ...found.map((each) => each.catch(unlessForRights))])).flat();
        },
      },
      software: {
        installedVersion: (ctx) => look(() => installerOf(bind(ctx)).installed()),
        async verify(version, artifact, ctx, launch) {
          const machine = bind(ctx);
          try {
            const state = await look(() => installerOf(machine).inspect(version, artifact));
            const whyFails = (tool: ToolRun) => look(() => whyToolFails(machine, tool));
            return { node: node.id, version, state: await checkRunnable(state, artifact, launch, whyFails) };
          } catch (error) {
            ctx.signal.throwIfAborted();
            return { node: node.id, version, state: { kind: 'unknown', reason: messageOf(error) } };
          }
        },
        async fetch(version, artifact, ctx) {
          if (artifact) await installerOf(bind(ctx)).fetch?.(version, artifact);
        },
        async install(version, artifact, launch, ctx) {
          const machine = bind(ctx);
          const stopped = () => requireStopped(machine, launch, `install version ${version}`);
          await installerOf(machine).install(version, artifact, stopped);
        },
      },
      lock: {
        claim: (ctx) => claimNode(bind(ctx)),
        holder: (ctx) => look(() => holderOf(lockFileOf(bind(ctx)))),
        async acquire(wanted, ctx, options) {
          const machine = bind(ctx);
          await acquireLock(lockFileOf(machine), wanted);
          if (!options?.lockOnly) await holdRestarts(machine);
        },
        async release(runId, ctx) {
          const machine = bind(ctx);
          if ((await holderOf(lockFileOf(machine)))?.runId !== runId) return;
          await releaseRestarts(machine);
          await releaseLock(lockFileOf(machine), runId);
        },
        async releaseTimers(runId, ctx) {
          const machine = bind(ctx);
          if ((await holderOf(lockFileOf(machine)))?.runId === runId) await releaseRestarts(machine);
        },
      },
      files: {
        read: (path, ctx) => look(() => readDataFile(bind(ctx), path)),
        readHead: (of, ctx) => readHead(bind(ctx), of),
        write: (path, content, ctx) => setDataFile(bind(ctx), path, content),
        remove: (path, ctx) => setDataFile(bind(ctx), path, undefined),
      },
      data: {
        inspect: (ctx, below) => dataFacts(bind(ctx), below),
        create: (ctx) => makeDataDirectory(bind(ctx)),
        moveAside: (suffix, launch, ctx, stays) => moveDataAside(bind(ctx), { suffix, stays }, launch),
        readMode: (ctx) => look(() => readMode(bind(ctx))),
        writeMode: (record, ctx) => changeMode(bind(ctx), record),
      },
      exec: { run: (tool, ctx) => runTool(bind(ctx), tool) },
      watchdog: {
        arm: (errand, ctx) => withWatchdog(bind(ctx), (run) => setErrand(run, errand, ctx)),
        cancel: (name, ctx) => withWatchdog(bind(ctx), (run) => callOffErrand(run, name, ctx)),
      },
      network: { enableQuickack: (wanted, ctx) => quickenRoutes(bind(ctx), wanted) },
      scratch: {
        node: (name) => scratchNode(scratch, node, name),
        fetchBinaries: (version, artifact, copy, ctx) => fetchPrograms(bind(ctx), version, artifact, copy),
      },
    });
  };
}

/** A supervisor that is told to leave its node alone has to be told otherwise by the machine, if nobody of ours is left. */
async function errandObstacles(machine: Machine, { supervisor }: LaunchSpec): Promise<Obstacle[]> {
  if (supervisor === undefined || (await machine.asOwner(`${lasts}\nlasts`, [])).code === 0) return [];
  const { node } = machine;
  return [
    {
      code: 'HOST_ENDS_PROCESSES',
      node,
      message: `the host of ${node} kills user processes at logout (KillUserProcesses), which would also kill the watchdog process that undoes temporary changes if the worker fails`,
      remedy:
        'Set KillUserProcesses=no in logind.conf on the host, then run "systemctl restart systemd-logind".',
    },
  ];
}

/** Reports a watchdog that could not be armed or canceled as HOST_UNKNOWN. */
async function withWatchdog<T>(machine: Machine, body: (run: RunScript) => Promise<T>): Promise<T> {
  try {
    return await body((script, args) => machine.asOwner(script, args));
  } catch (error) {
    throw error instanceof RollgateError ? error : unknownHost(machine.node, messageOf(error), error);
  }
}
