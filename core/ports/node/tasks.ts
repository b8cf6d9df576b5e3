import type { TaskSpec } from '../../spec-tasks.js';
import type { Obstacle } from '../../view.js';
import type { EffectContext } from '../context.js';

/** Runs maintenance tasks on the host of one node. Methods throw `HOST_UNKNOWN` while the host is unreachable. */
export interface NodeTasks {
  /** Returns the reasons why the host cannot run the task. This method is read-only. */
  preflight(task: TaskSpec, ctx: EffectContext): Promise<readonly Obstacle[]>;
  /** Starts the task's package update or command, detached from the worker. A job runs at most once for each ID. */
  startJob(id: string, task: TaskSpec, part: JobPart, ctx: EffectContext): Promise<void>;
  jobState(id: string, ctx: EffectContext): Promise<JobState>;
  /** Observes the operating system. A host that supports only commands omits this method and `reboot`. */
  inspect?(ctx: EffectContext): Promise<HostFacts>;
  /** Requests a reboot if the host still has this boot ID, and returns without waiting. */
  reboot?(bootId: string, ctx: EffectContext): Promise<void>;
}

export type JobPart = 'update' | 'command';

export type JobState =
  | { readonly kind: 'absent' }
  | {
      /** An `interrupted` job ended without an exit code, for example in a power failure. */
      readonly kind: 'running' | 'interrupted' | 'exited';
      readonly exitCode?: number;
      /** The last lines of the output. */
      readonly output: string;
      /** The path of the complete output on the host. */
      readonly log: string;
      /** The packages that an update changed, each with its versions. */
      readonly changes: readonly string[];
      /** The packages for which a newer version is still available after an update. */
      readonly keptBack?: readonly string[];
    };

export interface HostFacts {
  /** Changes at every boot. Nodes with the same boot ID share a kernel. */
  readonly bootId: string;
  readonly phase: 'booting' | 'running' | 'stopping';
  /** Empty if no reboot is required. */
  readonly rebootReasons: readonly string[];
  /** The IP addresses of the host. */
  readonly addresses: readonly string[];
  /** The names of the running processes. */
  readonly processes: readonly string[];
  /** The names of the processes that were started from a login session, so that no service starts them at boot. */
  readonly sessionProcesses?: readonly string[];
  /** The running services, except that of the node. */
  readonly services: readonly { readonly name: string; readonly startsAtBoot: boolean }[];
}

export const hostRuns = ({ processes, services }: HostFacts, names: RegExp): boolean =>
  [...processes, ...services.map(({ name }) => name)].some((name) => names.test(name));
