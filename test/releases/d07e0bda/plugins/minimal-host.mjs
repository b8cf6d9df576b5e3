// A host kind with only the three required ports. It manages a node on the worker's host through the service's
// own control script, which is called as `SCRIPT DIRECTORY start|stop|status|version|check|install [VERSION]`.
// `start` writes DIRECTORY/pid, and `status` prints the process ID, or nothing if the node is stopped.
import { execFile } from 'node:child_process';
import { readFile, rename, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { describeHolder, isLockConflict, RollgateError } from 'rollgate/core';
import { z } from 'zod';

const Settings = z.strictObject({
  kind: z.literal('minimal'),
  script: z.string().describe('The control script of the service.'),
  directory: z.string().describe('The directory of the node.'),
});

// Updates are serialized within this process only. A host for several workers needs a lock on the host itself.
let lastUpdate = Promise.resolve();

/** @returns {import('rollgate/core').NodePorts} */
function portsOf(node) {
  const { script, directory } = Settings.parse(node.host);
  const stateFile = join(directory, 'rollgate-state.json');

  async function control(args, options) {
    try {
      return (await promisify(execFile)(script, [directory, ...args], options)).stdout.trim();
    } catch (cause) {
      const message = `"${args.join(' ')}" failed on ${node.id}: ${cause.message}`;
      throw new RollgateError('HOST_UNKNOWN', message, `Check ${script}, then retry.`, { cause });
    }
  }

  async function readState() {
    try {
      return JSON.parse(await readFile(stateFile, 'utf8'));
    } catch (error) {
      if (error.code === 'ENOENT') return { token: 0, isStoppedByRun: false };
      throw error;
    }
  }

  function updateState(changesFor) {
    const update = async () => {
      const state = await readState();
      await writeFile(`${stateFile}.new`, JSON.stringify({ ...state, ...changesFor(state) }));
      await rename(`${stateFile}.new`, stateFile);
    };
    lastUpdate = lastUpdate.then(update, update);
    return lastUpdate;
  }

  const claim = ({ token }) =>
    updateState((state) => {
      if (token === undefined) return {};
      if (token >= state.token) return { token };
      throw new RollgateError(
        'EFFECT_OVERTAKEN',
        `a newer operation has started on ${node.id}`,
        'No action is needed.',
      );
    });

  const isRunning = async ({ signal }) => (await control(['status'], { signal })) !== '';
  const installedVersion = ({ signal }) => control(['version'], { signal });

  return {
    lifecycle: {
      usesServiceConfig: true,
      async status(_launch, { signal }) {
        const pid = await control(['status'], { signal });
        if (pid === '') return { kind: 'stopped', ours: (await readState()).isStoppedByRun };
        const { mtime } = await stat(join(directory, 'pid'));
        return { kind: 'running', pid: Number(pid), startedAt: mtime.toISOString() };
      },
      async start(_launch, ctx) {
        await claim(ctx);
        await control(['start'], { signal: ctx.signal });
        for (let attempt = 0; !(await isRunning(ctx)); attempt++) {
          if (attempt === 300)
            throw new RollgateError(
              'HOST_START_FAILED',
              `${node.id} did not start`,
              `Check ${directory}/log.`,
            );
          await sleep(100);
        }
        await updateState(() => ({ isStoppedByRun: false }));
      },
      async stop(_launch, { timeoutMs }, ctx) {
        await claim(ctx);
        if (!(await isRunning(ctx))) return;
        await updateState(() => ({ isStoppedByRun: true }));
        await control(['stop'], { signal: ctx.signal, timeout: timeoutMs });
      },
    },
    software: {
      installedVersion,
      async verify(version, _artifact, { signal }) {
        const state = await control(['check', version], { signal }).then(
          () => ({ kind: 'ok', sha256: '' }),
          (error) => ({
            kind: 'missing',
            seen: error.message,
            remedy: `Copy version ${version} to the host`,
          }),
        );
        return { node: node.id, version, state };
      },
      async install(version, _artifact, _launch, ctx) {
        await claim(ctx);
        if ((await installedVersion(ctx)) === version) return;
        if (await isRunning(ctx))
          throw new RollgateError(
            'HOST_INSTALL_FAILED',
            `${node.id} is still running`,
            'Stop the node, then retry.',
          );
        await control(['install', version], { signal: ctx.signal });
      },
    },
    lock: {
      claim,
      holder: async () => (await readState()).holder,
      acquire: (wanted) =>
        updateState(({ holder }) => {
          if (!holder || !isLockConflict(holder, wanted)) return { holder: wanted };
          const { message, remedy } = describeHolder(node.id, holder, wanted);
          throw new RollgateError('DATA_HELD', message, remedy);
        }),
      release: (runId) => updateState(({ holder }) => (holder?.runId === runId ? { holder: undefined } : {})),
    },
  };
}

/** @satisfies {import('rollgate/core').Plugin} */
export default { protocol: 1, hostKinds: { minimal: { settings: Settings, create: () => portsOf } } };
