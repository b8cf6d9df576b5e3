import { RollgateError } from '../../core/index.js';
import { taskFields } from '../../core/spec-tasks.js';
import type { DcsFacet } from '../../core/ports/dcs.js';
import type { HostFacts, NodeTasks } from '../../core/ports/node/tasks.js';
import type { Model } from './model.js';

/** Simulates the operating systems of a model's hosts, each with a DCS member, and defines the task `patch`. */
export class ModelTasks {
  readonly definitions;
  /** Overrides the facts of a host. */
  readonly facts: Record<string, Partial<HostFacts>> = {};
  /** The exit code of each job, or `undefined` while it runs. */
  readonly jobs = new Map<string, number | undefined>();
  readonly log: string[] = [];
  readonly unhealthyMembers = new Set<string>();
  dcsLeader = 'b';
  /** Runs for each job and reboot, such as `update b`, and returns the job's exit code. */
  onAction: (action: string) => number | undefined = () => 0;

  constructor(
    private readonly model: Model,
    patch: object,
  ) {
    this.definitions = taskFields.tasks.parse({ patch });
  }

  readonly dcs: DcsFacet = {
    members: () =>
      Promise.resolve(
        this.model.nodes.map(({ id }) => ({
          name: id,
          addresses: [id],
          isHealthy: !this.unhealthyMembers.has(id),
          isLeader: id === this.dcsLeader,
        })),
      ),
    transferLeadership: (_cluster, _without, to) => Promise.resolve(void (this.dcsLeader = to)),
  };

  on(node: string): NodeTasks {
    const { model, jobs, log } = this;
    const perform = (part: string) => {
      log.push(
        `${part} ${node}${model.node(node).running ? ' while running' : ''}${this.dcsLeader === node ? ' as DCS leader' : ''}`,
      );
      // Package scripts and the boot both start the service.
      model.node(node).running = part !== 'command';
      return this.onAction(`${part} ${node}`);
    };
    return {
      preflight: () => Promise.resolve([]),
      startJob: (id, _task, part) => Promise.resolve(void jobs.set(id, perform(part))),
      jobState(id) {
        if (!jobs.has(id)) return Promise.resolve({ kind: 'absent' });
        const exitCode = jobs.get(id);
        return Promise.resolve({
          kind: exitCode === undefined ? 'running' : 'exited',
          exitCode,
          output: 'last words',
          log: '/log',
          changes: exitCode === 0 ? [] : ['unpacked-package'],
        });
      },
      inspect: () =>
        model.inaccessible.has(node)
          ? Promise.reject(new RollgateError('HOST_UNKNOWN', 'no route to host', 'Check SSH.'))
          : Promise.resolve({
              bootId: `${node}-${log.filter((action) => action === `reboot ${node}`).length}`,
              phase: 'running',
              rebootReasons: [],
              addresses: [node],
              processes: [],
              services: [],
              ...this.facts[node],
            }),
      reboot() {
        model.timersStopped.delete(node);
        return Promise.resolve(void perform('reboot'));
      },
    };
  }
}
