import type { EffectContext, SecretResolver } from '../../core/index.js';
import type { Scripts } from '../shell/scripts.js';
import type {
  DiscoveryLogin,
  FindFixedAddress,
  DiscoveredCluster,
  DiscoveredNode,
} from '../../core/ports/discovery.js';
import type { HostConnection } from '../shell/settings.js';
import type { SetupContext, Questions, SetupHostAccess, SetupLogin, StorePassword } from './setup-context.js';

/** How `rollgate discover` and `rollgate init` find the clusters of a system. */
export interface SystemDiscovery {
  readonly byAddress?: AddressDiscovery;
  /** The names of the system's container images. Without `describePods`, a StatefulSet that uses one is rejected. */
  readonly images: readonly string[];
  describePods?(set: PodSet, tls: DiscoveryRequest['tls']): PodDescription;
}

/** Paths on the local host. */
interface TlsFiles {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** The questions that `rollgate init` can ask during discovery. */
export interface DiscoveryPrompts {
  /** Returns an absolute path. */
  askCaFile(address: string): Promise<string>;
  /** Asks for the `host:port` of a server that could not be reached at the address that the cluster reports. */
  askAddress(reported: string, failure: string): Promise<string>;
}

export interface DiscoveryRequest {
  /** The address of any node. A string is in the syntax of the system's own clients. */
  readonly url: URL | string;
  readonly tls: TlsFiles;
  readonly prompts?: DiscoveryPrompts;
  readonly secrets: SecretResolver;
  readonly login?: DiscoveryLogin;
  /** Replaces a virtual IP with the permanent address of the host that currently has it. */
  readonly findOwnAddress?: FindFixedAddress;
}

export interface AddressDiscovery {
  /** The supported addresses, as an error message lists them. */
  readonly forms: readonly string[];
  readonly passwordVariable: string;
  /** Returns whether the environment tells the system's own client to accept any certificate. */
  skipsVerification?(): boolean;
  /** The first system in the registry that recognizes an address discovers the cluster. */
  recognizes(request: DiscoveryRequest): boolean | Promise<boolean>;
  /** Read-only. */
  discover(request: DiscoveryRequest): Promise<DiscoveredCluster>;
  /** Reads the login from an address that is not a URL. */
  loginIn?(address: string): { readonly user?: string; readonly password?: string };
  /**
   * Returns the settings that only the hosts reveal.
   * @param users The operating system user of each node.
   */
  detectSettings?(
    inspector: HostInspector,
    cluster: DiscoveredCluster,
    users: readonly (string | undefined)[],
  ): Promise<object>;
  readonly init: SystemSetup;
}

export interface HostInspector {
  readonly ctx: EffectContext;
  connect(host: string): Promise<{ readonly machine: HostConnection; readonly scripts: Scripts }>;
  tell(text: string): void;
}

/** The parts of `rollgate init` that differ between systems. */
export interface SystemSetup {
  /** Without a default user, the first attempt is anonymous, and every user needs a password. */
  defaultUser?(env: SetupContext['env']): string;
  /** Called if the server rejects an anonymous attempt. */
  askUser?(questions: Questions): Promise<string>;
  /** The question for a secret that is not the password of a database user. */
  readonly passwordPrompt?: string;
  isLoginRejected(error: unknown): boolean;
  /** By default, one `login.discover(url)` finds the cluster. */
  findCluster?(
    setup: SetupContext,
    hosts: SetupHostAccess,
    login: SetupLogin,
    url: URL | string,
  ): Promise<DiscoveredCluster>;
  /** By default, the operator is asked only for the addresses of unreachable nodes. */
  completeNodes?(
    setup: SetupContext,
    hosts: SetupHostAccess,
    cluster: DiscoveredCluster,
    secrets: SecretResolver,
  ): Promise<DiscoveredNode[]>;
  /** Returns the settings with secrets other than `settings.password`. */
  askLogins?(
    setup: SetupContext,
    cluster: DiscoveredCluster,
    store: StorePassword,
    secrets: SecretResolver,
  ): Promise<object>;
  needsMajorUpgrade?(cluster: DiscoveredCluster, to: string): boolean;
  readonly detectsProxies?: boolean;
}

/** The pods of a StatefulSet, as its template defines them. */
export interface PodSet {
  readonly pods: readonly string[];
  readonly image: string;
  readonly container: string;
  readonly firstPort: number | undefined;
  hostOf(pod: string): string;
  /** Returns the first URL in a flag or variable. A value that is known only at run time becomes `unresolvedName`. */
  readUrl(pod: string, variable: string, flag?: string): URL | undefined;
}

export const unresolvedName = 'unresolved.invalid';

export interface PodDescription {
  readonly settings: Record<string, unknown>;
  readonly addresses: readonly string[];
  readonly todos: readonly string[];
}

export const podTlsTodo =
  "Mount the TLS files in the worker's pod, and set their paths in settings.tls. The server certificates must be valid for the node addresses.";
