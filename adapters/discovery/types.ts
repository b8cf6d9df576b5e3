import type { ArtifactSpec } from '../../core/index.js';
import type { FoundRouter } from '../routers/discover.js';

/** Options for {@link discoverCluster} and {@link discoverUpgrade}. */
export interface DiscoverOptions {
  /** The address of any node: a PostgreSQL URI or libpq connection string, a Patroni REST URL, an etcd client URL or a Redis URL. A StatefulSet has the address `k8s://NAMESPACE/NAME`. */
  readonly url: URL | string;
  /** The cluster name to use. By default, the name is detected from the cluster. */
  readonly name?: string;
  /** The SSH user. The default comes from your SSH configuration. */
  readonly login?: string;
  /** The absolute path of an SSH configuration file. */
  readonly sshConfig?: string;
  /** A target version to include in the `artifacts` key of the result. */
  readonly to?: string;
  /** The paths of the CA bundle, client certificate and client key for HTTPS connections. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string };
  /** Aborting this signal cancels the inspection of the hosts. */
  readonly signal: AbortSignal;
}

/** The configuration of a running cluster, as returned by {@link discoverCluster}. */
export interface Discovered {
  /** The cluster name. */
  readonly name: string;
  /** The `spec` of the `Cluster` document. */
  readonly spec: {
    readonly system: string;
    readonly settings: Readonly<Record<string, unknown>>;
    readonly nodes: readonly {
      readonly id: string;
      readonly group?: string;
      readonly address: string;
      readonly host: unknown;
    }[];
    readonly artifacts: Readonly<Record<string, ArtifactSpec>>;
  };
  /** The items that an operator must review for each node, in the same order as `spec.nodes`. */
  readonly decide: readonly (readonly string[])[];
  /** Client addresses and detected proxies. Review them to determine whether the cluster needs a `routing` key. */
  readonly between: {
    readonly clients: readonly string[];
    readonly routers: readonly FoundRouter[];
    /** This is set if a proxy's configuration file could not be read, so its settings are assumed. */
    readonly isGuess?: true;
  };
}
