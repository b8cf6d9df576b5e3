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
} from '../../../core/index.js';
import { cancelWatchdog, logoutCheckScript, armWatchdog } from '../../shell/watchdog.js';
import type { RunScript } from '../../shell/scripts.js';
import { ConnectionLost } from '../../shell/shell.js';
import { acquireLock, readLockHolder, recordOverride, releaseLock } from '../records/run-lock.js';
import { checkRunnable } from '../verify-artifact.js';
import { rootCommands } from './access.js';
import { inspectDataDirectory, makeDataDirectory, moveDataAside } from './data-directory.js';
import { claimNode, lockFileOf, readDataFile, readHead, setDataFile, revokeRuns } from './data-files.js';
import { floatingObstacles } from './floating.js';
import { printIdentity } from './identity.js';
import { createMajors } from './major/majors.js';
import { createNodeBinder, type InstalledNode } from './node.js';
import { changeMode, readMode } from './mode.js';
import { pacemakerObstacles } from './pacemaker.js';
import { installerOf } from './package/registry.js';
import {
  stopUpgradeTimers,
  restoreUpgradeTimers,
  restartObstacles,
  portConflictObstacles,
} from './restarts.js';
import { packagePinObstacles } from './package/pins.js';
import { checkPermissions } from './permissions.js';
import { enableQuickack } from './routes.js';
import { sharedBinaryObstacles } from './other-servers.js';
import { listenerObstacles, serviceObstacles } from './service-checks.js';
import { fetchBinaries, scratchNode } from './scratch.js';
import { stopNode, stopService } from './service/stop.js';
import { readNextStart } from './service/next-start.js';
import { requireStopped, readStatus } from './service/process.js';
import { startNode } from './service/start.js';
import { runTool, whyToolFails } from './tool.js';
import { ShellUnavailable, unknownHost } from './errors.js';
import { createTasks } from './tasks/tasks.js';
import { disableService, whyCannotDisable } from './service/autostart.js';

interface InstalledHostDeps {
  /**
   * The directory on the worker for temporary copies of data. It defaults to one in the temporary directory.
   */
  readonly scratch?: string;
}

async function retryOnce<T>(query: () => Promise<T>): Promise<T> {
  try {
    return await query();
  } catch (error) {
    if (error instanceof RollgateError && error.cause instanceof ConnectionLost) return query();
    throw error;
  }
}

/**
 * Manages an existing installation through shell scripts, without an agent. The connection (`shell/`), the
 * service manager (`service/`) and the installer (`package/`) are configured independently.
 */
export function createInstalledHost({
  scratch = join(tmpdir(), `rollgate-copies-${userInfo().username}`),
}: InstalledHostDeps = {}): HostLookup {
  const bindNode = createNodeBinder();

  return (node) => {
    const bind = (ctx: EffectContext): InstalledNode => bindNode(node, ctx);
    return bindHost(node, {
      lifecycle: {
        usesServiceConfig: true,
        async status(launch, ctx) {
          try {
            return await retryOnce(() => readStatus(bind(ctx), launch));
          } catch (error) {
            ctx.signal.throwIfAborted();
            return { kind: 'unknown', reason: messageOf(error) };
          }
        },
        start: (launch, ctx) => startNode(bind(ctx), launch),
        async stop(launch, options, ctx) {
          const host = bind(ctx);
          await stopNode(host, launch, options);
          if (options.wholly) await stopService(host, options.timeoutMs);
        },
        nextStart: (ctx) => retryOnce(() => readNextStart(bind(ctx))),
        autostart: {
          whyCannotDisable: (ctx) => retryOnce(() => whyCannotDisable(bind(ctx))),
          disable: (ctx) => disableService(bind(ctx)),
        },
        startCommand(ctx) {
          const { service } = bind(ctx);
          return service.kind === 'command' ? service.start : undefined;
        },
        // A run records this identity, to detect an address that later moves to another host.
        async identify(ctx) {
          const host = bind(ctx);
          // A node with a custom connection and service is usually a container, which each start may
          // recreate.
          if (host.machine.kind === 'command' && host.service.kind === 'command') return undefined;
          const identity = await retryOnce(() =>
            host.queryAsOwner('read the host identity', printIdentity, []),
          );
          return identity.trim();
        },
        async preflight(launch, artifacts, ctx, upgrade) {
          const host = bind(ctx);
          const permissions = retryOnce(() => checkPermissions(host, rootCommands(host, artifacts)));
          const checks = [
            retryOnce(() => packagePinObstacles(host, artifacts)),
            retryOnce(async () => {
              const found = await restartObstacles(host);
              if (!upgrade || found.some(({ code }) => code === 'PACKAGE_SHARED')) return found;
              return [...found, ...(await sharedBinaryObstacles(host, launch, upgrade.members))];
            }),
            ...(upgrade && host.package.kind === 'apt'
              ? [retryOnce(() => portConflictObstacles(host, node.address, 'install'))]
              : []),
            retryOnce(() => serviceObstacles(host, launch)),
            retryOnce(() => listenerObstacles(host, launch, node.address)),
            retryOnce(() => watchdogObstacles(host, launch)),
            retryOnce(() => floatingObstacles(host, node.address)),
            retryOnce(() => pacemakerObstacles(host)),
          ];
          // Other checks fail if the SSH user cannot act as the data's owner. Report the missing permission
          // instead.
          const ignoreIfDenied = async (error: unknown): Promise<Obstacle[]> => {
            if (!(error instanceof ShellUnavailable)) throw error;
            if ((await permissions).some((o) => o.code === 'HOST_RIGHTS')) return [];
            throw error;
          };
          const results = await Promise.all([
            permissions,
            ...checks.map((check) => check.catch(ignoreIfDenied)),
          ]);
          return results.flat();
        },
      },
      software: {
        installedVersion: (ctx) => retryOnce(() => installerOf(bind(ctx)).installed()),
        listVersions: (ctx) => retryOnce(async () => installerOf(bind(ctx)).listVersions?.()),
        async verify(version, artifact, ctx, launch) {
          const host = bind(ctx);
          try {
            const state = await retryOnce(() => installerOf(host).inspect(version, artifact));
            const whyFails = (tool: ToolRun) => retryOnce(() => whyToolFails(host, tool));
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
          const host = bind(ctx);
          const ensureStopped = () => requireStopped(host, launch, `install version ${version}`);
          await installerOf(host).install(version, artifact, ensureStopped);
        },
      },
      lock: {
        claim: (ctx) => claimNode(bind(ctx)),
        holder: (ctx) => retryOnce(() => readLockHolder(lockFileOf(bind(ctx)))),
        async acquire(holder, ctx, options) {
          const host = bind(ctx);
          await acquireLock(lockFileOf(host), holder);
          // Unattended package upgrades could restart the server, so their systemd timers are stopped.
          if (!options?.lockOnly) await stopUpgradeTimers(host);
        },
        async release(runId, ctx) {
          const host = bind(ctx);
          if ((await readLockHolder(lockFileOf(host)))?.runId !== runId) return;
          // Restore the timers first, because a retry returns early once the lock is gone.
          await restoreUpgradeTimers(host);
          await releaseLock(lockFileOf(host), runId);
        },
        revoke: (runIds, ctx) => revokeRuns(bind(ctx), runIds),
        recordOverride: (change, ctx) => recordOverride(lockFileOf(bind(ctx)), ctx.runId, change),
        // During a long wait, a run restarts the timers but keeps the lock.
        async releaseTimers(runId, ctx) {
          const host = bind(ctx);
          if ((await readLockHolder(lockFileOf(host)))?.runId === runId) await restoreUpgradeTimers(host);
        },
      },
      files: {
        read: (path, ctx) => retryOnce(() => readDataFile(bind(ctx), path)),
        readHead: (selector, ctx) => readHead(bind(ctx), selector),
        write: (path, content, ctx) => setDataFile(bind(ctx), path, content),
        remove: (path, ctx) => setDataFile(bind(ctx), path, undefined),
      },
      data: {
        inspect: (ctx, below) => inspectDataDirectory(bind(ctx), below),
        create: (ctx) => makeDataDirectory(bind(ctx)),
        moveAside: (suffix, launch, ctx, stays) => moveDataAside(bind(ctx), { suffix, stays }, launch),
        readMode: (ctx) => retryOnce(() => readMode(bind(ctx))),
        writeMode: (record, ctx) => changeMode(bind(ctx), record),
      },
      exec: { run: (tool, ctx) => runTool(bind(ctx), tool) },
      watchdog: {
        arm: (watchdog, ctx) => withWatchdog(bind(ctx), (run) => armWatchdog(run, watchdog, ctx)),
        cancel: (name, ctx) => withWatchdog(bind(ctx), (run) => cancelWatchdog(run, name, ctx)),
      },
      network: { enableQuickack: (request, ctx) => enableQuickack(bind(ctx), request) },
      majors: createMajors(node, bind),
      tasks: createTasks(bind, node.address),
      scratch: {
        node: (name) => scratchNode(scratch, node, name),
        fetchBinaries: (version, artifact, copy, ctx) => fetchBinaries(bind(ctx), version, artifact, copy),
      },
    });
  };
}

/** A paused supervisor, such as Patroni, needs a watchdog to resume it. */
async function watchdogObstacles(host: InstalledNode, { supervisor }: LaunchSpec): Promise<Obstacle[]> {
  if (
    supervisor === undefined ||
    (await host.asOwner(`${logoutCheckScript}\nsurvives_logout`, [])).code === 0
  )
    return [];
  const { node } = host;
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

async function withWatchdog<T>(host: InstalledNode, body: (run: RunScript) => Promise<T>): Promise<T> {
  try {
    return await body((script, args) => host.asOwner(script, args));
  } catch (error) {
    throw error instanceof RollgateError ? error : unknownHost(host.node, messageOf(error), error);
  }
}
