import { RollgateError, bindHost, type HostLookup } from '../../core/index.js';
import { isLockConflict } from '../../core/ports/node/lock.js';
import { canStart } from './model-disks.js';
import { hasUnsupportedLevel } from './model-levels.js';
import { refuseIfPreparing, statusOf } from './model-members.js';
import { forgetPrimary } from './model-roles.js';
import type { Model, ModelNode } from './model.js';

const noFiles = (): Promise<never> => Promise.reject(new Error('the model has no directories'));

/** Returns fake hosts for the nodes of a model. The only file they store is the mode file of a formation. */
export function modelHost(model: Model): HostLookup {
  /** Returns the node whose data is on this node's host. The two differ if the cluster file is wrong. */
  const hostedNode = ({ id }: { id: string }): ModelNode => model.node(model.hosts.get(id) ?? id);
  return (node) => {
    const { id } = node;
    return bindHost(node, {
      lifecycle: {
        status: () => {
          model.claim(node.id);
          return Promise.resolve(statusOf(hostedNode(node)));
        },
        start: async () => {
          const n = hostedNode(node);
          if (n.running) return;
          refuseIfPreparing(model, node.id);
          if (model.dyingVersions.has(n.installed) || !canStart(model, n.id)) {
            throw new RollgateError('HOST_START_FAILED', `${node.id} died: no such library`, 'See its log.');
          }
          if (hasUnsupportedLevel(n)) {
            throw new RollgateError(
              'HOST_START_FAILED',
              `${node.id} died: feature level ${n.level ?? ''}`,
              'See its log.',
            );
          }
          await model.effect(`start ${n.id} ${n.installed}`, () => {
            [n.running, n.killed] = [true, false];
            n.ours = false;
            n.version = n.installed;
            forgetPrimary(model, n);
          });
        },
        stop: async () => {
          if (!hostedNode(node).running) return;
          await model.effect(`stop ${hostedNode(node).id}`, () => {
            const n = hostedNode(node);
            n.ours = true;
            model.end(n);
          });
        },
        identify: () => Promise.resolve(model.hostIdentities.get(id)),
      },
      software: {
        installedVersion: () => Promise.resolve(hostedNode(node).installed),
        verify: (version, artifact) =>
          Promise.resolve({
            node: node.id,
            version,
            state: !artifact?.path
              ? { kind: 'undeclared' }
              : model.brokenArtifacts.has(`${node.id}/${version}`)
                ? { kind: 'differs', expected: artifact.sha256 ?? '', actual: 'b'.repeat(64) }
                : { kind: 'ok', sha256: artifact.sha256 ?? '' },
          }),
        install: async (version) => {
          if (hostedNode(node).installed === version) return;
          const requireStopped = (): void => {
            if (hostedNode(node).running)
              throw new RollgateError('HOST_UNKNOWN', `${node.id} runs`, 'Stop it first.');
          };
          requireStopped();
          await model.effect(`install ${hostedNode(node).id} ${version}`, () => {
            requireStopped();
            hostedNode(node).installed = version;
          });
        },
      },
      lock: {
        claim: () => Promise.resolve(),
        holder: () => ifAccessible(model, id, () => model.locks.get(id)),
        acquire: (holder, _ctx, options) =>
          ifAccessible(model, id, () => {
            const found = model.locks.get(id);
            if (found && isLockConflict(found, holder))
              throw new RollgateError('DATA_HELD', `${id} is locked`, 'Wait.');
            model.locks.set(id, holder);
            if (!options?.lockOnly) model.timersStopped.add(id);
          }),
        release: (runId) =>
          ifAccessible(model, id, () => {
            if (model.locks.get(id)?.runId === runId) model.locks.delete(id);
            model.timersStopped.delete(id);
          }),
        releaseTimers: () => Promise.resolve(void model.timersStopped.delete(id)),
      },
      files: {
        read: () => Promise.resolve(undefined),
        readHead: () => Promise.resolve(undefined),
        write: () => Promise.resolve(),
        remove: () => Promise.resolve(),
      },
      tasks: model.tasks?.on(id),
      exec: { run: noFiles },
      copies: { copyTo: noFiles, moveTo: noFiles, removeScratch: noFiles },
      data: {
        inspect: () =>
          Promise.resolve(
            (model.members?.data.has(node.id) ?? !model.disks.empty.has(node.id))
              ? { path: `/data/${node.id}`, bytes: 1000, freeBytes: 1_000_000, empty: false }
              : undefined,
          ),
        create: noFiles,
        moveAside: noFiles,
        readMode: () => Promise.resolve(model.modes.get(node.id)),
        writeMode: (record) =>
          model.effect(
            `mode ${node.id} ${record ? `${record.mode} ${record.checkpoint}` : 'standalone'}`,
            () => {
              if (record) model.modes.set(node.id, record);
              else model.modes.delete(node.id);
            },
          ),
      },
    });
  };
}

const ifAccessible = <T>(model: Model, node: string, call: () => T): Promise<T> =>
  model.inaccessible.has(node)
    ? Promise.reject(new RollgateError('HOST_UNKNOWN', 'no route to host', 'Check SSH.'))
    : Promise.resolve().then(call);
