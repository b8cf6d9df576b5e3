import type { ClusterSpec } from '../spec.js';
import type { NodeId, Obstacle } from '../view.js';
import type { HostFacts } from './node/tasks.js';
import type { EffectContext } from './context.js';

/** Protects a service that the cluster depends on, and whose members may run on the hosts of the nodes. */
export interface ColocatedFacet {
  /** The name in messages, such as `the DCS`. */
  readonly title: string;
  /** Matches the packages whose update may restart the service. */
  readonly packages: RegExp;
  /** Must work while `node` is stopped. A service that cannot be inspected is a blocker, not an error. */
  inspect(cluster: ClusterSpec, node: NodeId, host: HostFacts, ctx: EffectContext): Promise<ColocatedService>;
}

/** One observation of the service, with respect to one host. */
interface ColocatedService {
  /** The reasons why the service cannot lose the host. */
  readonly obstacles: readonly Obstacle[];
  /** The precautions that the plan lists for the host. */
  readonly effects: readonly string[];
  /** The members on the host, as messages name them. */
  readonly members: readonly string[];
  /** Moves any leadership off the host if possible, and returns the events. These may contain secrets. */
  vacate(): Promise<string[]>;
  whyUnhealthy(accept: readonly string[] | undefined): string | undefined;
}
