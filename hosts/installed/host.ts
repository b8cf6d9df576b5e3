import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import {
  type EffectContext,
  type Host,
  type LaunchSpec,
  messageOf,
  type NodeSpec,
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
}: InstalledHostDeps = {}): Host {
  const machineOf = createMachines();
  const holder = (machine: Machine, ctx: EffectContext) => holderOf(lockFileOf(machine, ctx));

  return {
    startsAsBefore: true,
    async status(node, launch, ctx) {
      try {
        return await look(() => statusOf(machineOf(node), launch, ctx));
      } catch (error) {
        ctx.signal.throwIfAborted();
        return { kind: 'unknown', reason: messageOf(error) };
      }
    },
    nextStart: (node, ctx) => look(() => nextStart(machineOf(node), ctx)),
    async identify(node, ctx) {
      const machine = machineOf(node);
      // Such a node is usually a container, which its own commands may recreate at every start.
      if (machine.machine.kind === 'command' && machine.service.kind === 'command') return undefined;
      const answer = await look(() => machine.asOwner(printIdentity, [], ctx));
      return must(machine, 'read the host identity', answer).stdout.toString().trim();
    },
    claim: (node, ctx) => claimNode(machineOf(node), ctx),
    holder: (node, ctx) => look(() => holder(machineOf(node), ctx)),
    async hold(node, wanted, ctx, options) {
      const machine = machineOf(node);
      await acquireLock(lockFileOf(machine, ctx), wanted);
      if (!options?.lockOnly) await holdRestarts(machine, ctx);
    },
    async release(node, runId, ctx) {
      const machine = machineOf(node);
      if ((await holder(machine, ctx))?.runId !== runId) return;
      await releaseRestarts(machine, ctx);
      await releaseLock(lockFileOf(machine, ctx), runId);
    },
    async releaseTimers(node, runId, ctx) {
      const machine = machineOf(node);
      if ((await holder(machine, ctx))?.runId === runId) await releaseRestarts(machine, ctx);
    },
    async obstacles(node, launch, artifacts, ctx) {
      const machine = machineOf(node);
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

    async verifyArtifact(node, version, artifact, ctx, launch) {
      const machine = machineOf(node);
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
    async fetch(node, version, artifact, ctx) {
      const machine = machineOf(node);
      if (artifact) await machine.installs.fetch?.(machine, version, artifact, ctx);
    },
    async stop(node, launch, options, ctx) {
      const machine = machineOf(node);
      await stopNode(machine, launch, options, ctx);
      if (options.wholly) await endService(machine, options.timeoutMs, ctx);
    },
    async install(node, version, artifact, launch, ctx) {
      const machine = machineOf(node);
      const stopped = () => requireStopped(machine, launch, `install version ${version}`, ctx);
      await machine.installs.install(machine, version, artifact, stopped, ctx);
    },
    start: (node, launch, ctx) => startNode(machineOf(node), launch, ctx),
    installed(node, ctx) {
      const machine = machineOf(node);
      return look(() => machine.installs.installed(machine, ctx));
    },

    readFile: (node, path, ctx) => look(() => readDataFile(machineOf(node), path, ctx)),
    async readHead(node, { directory, suffix, bytes }, ctx) {
      const machine = machineOf(node);
      const answer = await machine.asOwner(head, [machine.dataDir, directory, suffix, String(bytes)], ctx);
      return answer.code === 44 ? undefined : must(machine, `read the latest ${suffix} file`, answer).stdout;
    },
    writeFile: (node, path, content, ctx) => writeDataFile(machineOf(node), path, content, ctx),
    removeFile: (node, path, ctx) => removeDataFile(machineOf(node), path, ctx),
    async dataFacts(node, ctx, below = '') {
      const machine = machineOf(node);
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

    readMode: (node, ctx) => look(() => readMode(machineOf(node), ctx)),
    writeMode: (node, record, ctx) => changeMode(machineOf(node), record, ctx),
    scratchNode: (node, name) => scratchNode(scratch, node, name),
    programsFor: (node, version, artifact, copy, ctx) =>
      fetchPrograms(machineOf(node), version, artifact, copy, ctx),
    copyData: notYet,
    makeDataDirectory: (node, ctx) => makeDataDirectory(machineOf(node), ctx),
    moveDataAside: (node, suffix, launch, ctx, stays) =>
      moveDataAside(machineOf(node), { suffix, stays }, launch, ctx),
    adoptData: notYet,
    removeScratch: notYet,
    setErrand: (node, errand, ctx) => withErrands(machineOf(node), ctx, (run) => setErrand(run, errand, ctx)),
    callOffErrand: (node, name, ctx) =>
      withErrands(machineOf(node), ctx, (run) => callOffErrand(run, name, ctx)),
    quicken: (node, wanted, ctx) => quickenRoutes(machineOf(node), wanted, ctx),
    async runTool(node, { artifact, executable, args, timeoutMs, input = '', env = {} }, ctx) {
      const machine = machineOf(node);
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

const notYet = (node: NodeSpec): Promise<never> => Promise.reject(unsupported(node));

const unsupported = (node: NodeSpec): RollgateError =>
  new RollgateError(
    'SPEC_INVALID',
    `node ${node.id}: cluster formation needs to copy the data directory, which is supported only on hosts of kind "local"`,
    'Use rollgate grow to add members while the node is running.',
  );
