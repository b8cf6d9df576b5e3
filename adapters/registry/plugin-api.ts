import type { NodeSpec, SettingsSchema } from '../../core/spec.js';
import type { SecretResolver } from '../../core/ports/context.js';
import type { DataSystem } from '../../core/ports/data-system.js';
import type { HostLookup, NodePorts } from '../../core/ports/node/host.js';
import type { Host, SystemDependencies } from './released-host.js';
import type { Router } from '../../core/ports/router.js';

/**
 * The version of {@link Plugin} and the interfaces that plugins implement. Only breaking changes increase it.
 */
export const pluginProtocol = 1;

/**
 * The default export of a plugin, which is an ES module that adds systems, host kinds or proxy integrations.
 * See `docs/plugins.md`.
 */
export interface Plugin {
  /** The version of the plugin protocol that the module implements. */
  readonly protocol: typeof pluginProtocol;
  /** The systems, keyed by the name that cluster files use in `system`. */
  readonly systems?: Readonly<Record<string, PluginPart<PluginSystemDependencies, DataSystem>>>;
  /**
   * The host kinds, keyed by the name that cluster files use in `host.kind`. Each is a function that returns
   * the interfaces for starting a node, installing versions, accessing its files and so on (`NodePorts`, as
   * in "ports and adapters"). rollgate calls the function often, so it must not perform I/O.
   */
  readonly hostKinds?: Readonly<
    Record<string, PluginPart<HostKindDependencies, (node: NodeSpec) => NodePorts>>
  >;
  /** Host kinds that implement the `Host` interface of release 0.1.0. */
  readonly hosts?: Readonly<Record<string, PluginPart<HostDependencies, Host>>>;
  /** The proxy integrations, keyed by the name that cluster files use in `routing.kind`. */
  readonly routers?: Readonly<Record<string, PluginPart<RouterDependencies, Router>>>;
}

/** One system, host kind or router of a plugin. */
interface PluginPart<Dependencies, Implementation> {
  /**
   * A Zod 4 schema for this part of the cluster file. For a system, it validates `spec.settings`. Otherwise,
   * it validates the entire `host` or `routing` entry and must declare `kind` as a literal.
   */
  readonly settings: SettingsSchema;
  /**
   * Creates the implementation. Systems and hosts are created once per process, on first use. Routers are
   * created on every use.
   */
  readonly create: (deps: Dependencies) => Implementation;
}

/** The dependencies that rollgate passes to a plugin when it creates a `DataSystem`. */
export interface PluginSystemDependencies extends SystemDependencies {
  /**
   * Returns a built-in system that the plugin can extend, as in `{ ...system('postgres'), backup }`. The
   * system reads its settings from the cluster spec.
   */
  readonly system: (name: string) => DataSystem;
  /**
   * Returns the interfaces that control a node's host. Prefer it to `host`, which returns the interface of
   * release 0.1.0.
   */
  readonly nodeHost: HostLookup;
}

/** The dependencies that rollgate passes to a plugin when it creates a `Router`. */
export interface RouterDependencies {
  /** Resolves the secret references in a cluster file. */
  readonly secrets: SecretResolver;
  /** The proxy's settings from the cluster file, parsed with the plugin's schema. */
  readonly settings: unknown;
}

/** The dependencies that rollgate passes to a plugin when it creates one of its `hostKinds`. */
export interface HostKindDependencies {
  /** Resolves the secret references in a cluster file. */
  readonly secrets: SecretResolver;
  /** Returns the host interfaces for a node of the built-in kind `installed`, which a plugin can extend. */
  readonly installed: HostLookup;
}

/** The dependencies that rollgate passes to a plugin when it creates a `Host`. */
export interface HostDependencies {
  /** Resolves the secret references in a cluster file. */
  readonly secrets: SecretResolver;
  /**
   * The built-in host of kind `installed`, which a plugin can extend. Its methods read their settings from
   * the node passed to them.
   */
  readonly installed: Host;
}
