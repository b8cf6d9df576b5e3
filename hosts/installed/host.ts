import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import {
  type EffectContext,
  bindHost,
  type HostLookup,
  type LaunchSpec,
  messageOf,
  type Obstacle,
  RollgateError,
} from '../../core/index.js';
import { callOffErrand, lasts, setErrand } from '../../shell/watchdog.js';
import { program } from '../../shell/load-script.js';
import type { RunScript } from '../../shell/scripts.js';
import { ConnectionLost } from '../../shell/shell.js';
import { acquireLock, holderOf, releaseLock } from '../run-lock.js';
import { rootCommands } from './access.js';
import { makeDataDirectory, moveDataAside, recordInside } from './data-directory.js';
import { claimNode, lockFileOf, readDataFile, removeDataFile, writeDataFile } from './data-files.js';
import { floatingObstacles } from './floating.js';
import { printIdentity } from './identity.js';
import { createMachines, type Machine } from './machine.js';
import { changeMode, readMode } from './mode.js';
import { pacemakerObstacles } from './pacemaker.js';
import { holdRestarts, releaseRestarts, restartObstacles } from './restarts.js';
import { placeNow } from './package/file.js';
import { heldObstacles } from './package/held.js';
import { missingRights } from './rights.js';
import { quickenRoutes } from './routes.js';
import { serviceObstacles } from './runs-node.js';
import { notRunnable } from './runnable.js';
import { fetchPrograms, scratchNode } from './scratch.js';
import { endService } from './service/end.js';
import { nextStart } from './service/next-start.js';
import { requireStopped, startNode, statusOf, stopNode } from './service/run.js';
import { must, ShellUnavailable, unknownHost } from './unknown.js';

const head = program(import.meta.url, './read-head.sh');
const facts = program(import.meta.url, './data-facts.sh');
const tool = program(import.meta.url, './run-tool.sh');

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
  const holder = (machine: Machine, ctx: EffectContext) => holderOf(lockFileOf(machine, ctx));

  return (node) => {
    const machine = machineOf(node);
    return bindHost(node, {
      lifecycle: {
        usesServiceConfig: true,
        async status(launch, ctx) {
          try {
            return await look(() => statusOf(machine, launch, ctx));
          } catch (error) {
            ctx.signal.throwIfAborted();
            return { kind: 'unknown', reason: messageOf(error) };
          }
        },
        start: (launch, ctx) => startNode(machine, launch, ctx),
        async stop(launch, options, ctx) {
          await stopNode(machine, launch, options, ctx);
          if (options.wholly) await endService(machine, options.timeoutMs, ctx);
        },
        nextStart: (ctx) => look(() => nextStart(machine, ctx)),
        async identify(ctx) {
          // Such a node is usually a container, which its own commands may recreate at every start.
          if (machine.machine.kind === 'command' && machine.service.kind === 'command') return undefined;
          const answer = await look(() => machine.asOwner(printIdentity, [], ctx));
          return must(machine, 'read the host identity', answer).stdout.toString().trim();
        },
        async preflight(launch, artifacts, ctx) {
          const rights = look(() => missingRights(machine, rootCommands(machine, artifacts), ctx));
          const found = [
            look(() => heldObstacles(machine, artifacts, ctx)),
            look(() => restartObstacles(machine, ctx)),
            look(() => serviceObstacles(machine, launch, ctx)),
            look(() => errandObstacles(machine, launch, ctx)),
            look(() => floatingObstacles(machine, node.address, ctx)),
            look(() => pacemakerObstacles(machine, ctx)),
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
        installedVersion(ctx) {
          return look(() => machine.installs.installed(machine, ctx));
        },
        async verify(version, artifact, ctx, launch) {
          try {
            const state = await look(() => machine.installs.inspect(machine, version, artifact, ctx));
            const failing =
              state.kind === 'ok' && launch && artifact?.path !== undefined
                ? await look(() => notRunnable(machine, artifact.path, launch, ctx))
                : undefined;
            return { node: node.id, version, state: failing ?? state };
          } catch (error) {
            ctx.signal.throwIfAborted();
            return { node: node.id, version, state: { kind: 'unknown', reason: messageOf(error) } };
          }
        },
        async fetch(version, artifact, ctx) {
          if (artifact) await machine.installs.fetch?.(machine, version, artifact, ctx);
        },
        async install(version, artifact, launch, ctx) {
          const stopped = () => requireStopped(machine, launch, `install version ${version}`, ctx);
          await machine.installs.install(machine, version, artifact, stopped, ctx);
        },
      },
      lock: {
        claim: (ctx) => claimNode(machine, ctx),
        holder: (ctx) => look(() => holder(machine, ctx)),
        async acquire(wanted, ctx, options) {
          await acquireLock(lockFileOf(machine, ctx), wanted);
          if (!options?.lockOnly) await holdRestarts(machine, ctx);
        },
        async release(runId, ctx) {
          if ((await holder(machine, ctx))?.runId !== runId) return;
          await releaseRestarts(machine, ctx);
          await releaseLock(lockFileOf(machine, ctx), runId);
        },
        async releaseTimers(runId, ctx) {
          if ((await holder(machine, ctx))?.runId === runId) await releaseRestarts(machine, ctx);
        },
      },
      files: {
        read: (path, ctx) => look(() => readDataFile(machine, path, ctx)),
        async readHead({ directory, suffix, bytes }, ctx) {
          const answer = await machine.asOwner(
            head,
            [machine.dataDir, directory, suffix, String(bytes)],
            ctx,
          );
          return answer.code === 44
            ? undefined
            : must(machine, `read the latest ${suffix} file`, answer).stdout;
        },
        write: (path, content, ctx) => writeDataFile(machine, path, content, ctx),
        remove: (path, ctx) => removeDataFile(machine, path, ctx),
      },
      data: {
        async inspect(ctx, below = '') {
          const path = below === '' ? machine.dataDir : `${machine.dataDir}/${below}`;
          const answer = await machine.asOwner(facts, [path, recordInside(machine)], ctx, 600_000);
          if (answer.code === 44) return undefined;
          const [bytes, freeBytes, entries] = must(machine, `determine the size of ${path}`, answer)
            .stdout.toString()
            .trim()
            .split('\n')
            .map(Number);
          if (bytes === undefined || freeBytes === undefined)
            throw unknownHost(node.id, `could not determine the size of ${path}`);
          return { path, bytes, freeBytes, empty: entries === 0 };
        },
        create: (ctx) => makeDataDirectory(machine, ctx),
        moveAside: (suffix, launch, ctx, stays) => moveDataAside(machine, { suffix, stays }, launch, ctx),
        readMode: (ctx) => look(() => readMode(machine, ctx)),
        writeMode: (record, ctx) => changeMode(machine, record, ctx),
      },
      exec: {
        async run({ artifact, executable, args, timeoutMs, input = '', env = {} }, ctx) {
          const place = artifact === '' ? '' : `${await placeNow(machine, artifact, ctx)}/`;
          const words = [
            machine.dataDir,
            String(Math.ceil(timeoutMs / 1000)),
            input,
            ...Object.entries(env).map(([name, value]) => `${name}=${value}`),
            '--',
            `${place}${executable}`,
            ...args,
          ];
          const { code, stdout, stderr } = await machine.asOwner(tool, words, ctx, timeoutMs + 3000);
          return { code, stdout: stdout.toString('utf8'), stderr };
        },
      },
      watchdog: {
        arm: (errand, ctx) => withErrands(machine, ctx, (run) => setErrand(run, errand, ctx)),
        cancel: (name, ctx) => withErrands(machine, ctx, (run) => callOffErrand(run, name, ctx)),
      },
      network: { enableQuickack: (wanted, ctx) => quickenRoutes(machine, wanted, ctx) },
      scratch: {
        node: (name) => scratchNode(scratch, node, name),
        fetchBinaries: (version, artifact, copy, ctx) => fetchPrograms(machine, version, artifact, copy, ctx),
      },
    });
  };
}

/** A supervisor that is told to leave its node alone has to be told otherwise by the machine, if nobody of ours is left. */
async function errandObstacles(
  machine: Machine,
  { supervisor }: LaunchSpec,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  if (supervisor === undefined || (await machine.asOwner(`${lasts}\nlasts`, [], ctx)).code === 0) return [];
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

async function withErrands<T>(
  machine: Machine,
  ctx: EffectContext,
  body: (run: RunScript) => Promise<T>,
): Promise<T> {
  try {
    return await body((script, args) => machine.asOwner(script, args, ctx));
  } catch (error) {
    if (error instanceof RollgateError) throw error;
    throw unknownHost(machine.node, messageOf(error), error);
  }
}
