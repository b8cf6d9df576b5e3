import {
  type ArtifactReport,
  type ArtifactSpec,
  bindHost,
  type DirectoryArtifact,
  type EffectContext,
  type Watchdog,
  type Holder,
  type HostLookup,
  type HostStatus,
  type LaunchSpec,
  type ModeRecord,
  type NextStart,
  type NodeHost,
  type NodePorts,
  type NodeSpec,
  type Obstacle,
  type PortName,
  type QuickackResult,
  type QuickackRequest,
  type SystemDependencies as CurrentSystemDependencies,
  type ToolRun,
} from '../../core/index.js';

/*
 * Converts between `NodePorts` and `Host`, the single interface that plugins for release 0.1.0 implement and
 * call. Each `Host` method is a port method with the node as an additional first argument.
 */

/** The host interface of release 0.1.0. Existing plugins can keep using it. New plugins implement `NodePorts`. */
export interface Host {
  /** See `NodeLifecycle.usesServiceConfig`. */
  readonly startsAsBefore?: true;
  /** See `NodeLifecycle.status`. */
  status(node: NodeSpec, launch: LaunchSpec, ctx: EffectContext): Promise<HostStatus>;
  /** See `NodeLifecycle.nextStart`. */
  nextStart?(node: NodeSpec, ctx: EffectContext): Promise<NextStart | undefined>;
  /** See `NodeLock.claim`. */
  claim(node: NodeSpec, ctx: EffectContext): Promise<void>;
  /** See `NodeLifecycle.identify`. */
  identify?(node: NodeSpec, ctx: EffectContext): Promise<string | undefined>;
  /** See `NodeLock.holder`. */
  holder(node: NodeSpec, ctx: EffectContext): Promise<Holder | undefined>;
  /** See `NodeLock.acquire`. */
  hold(
    node: NodeSpec,
    holder: Holder,
    ctx: EffectContext,
    options?: { readonly lockOnly?: true },
  ): Promise<void>;
  /** See `NodeLock.release`. */
  release(node: NodeSpec, runId: string, ctx: EffectContext): Promise<void>;
  /** See `NodeLock.releaseTimers`. */
  releaseTimers?(node: NodeSpec, runId: string, ctx: EffectContext): Promise<void>;
  /** See `NodeLifecycle.preflight`. */
  obstacles?(
    node: NodeSpec,
    launch: LaunchSpec,
    artifacts: Readonly<Record<string, ArtifactSpec>>,
    ctx: EffectContext,
  ): Promise<readonly Obstacle[]>;
  /** See `NodeSoftware.verify`. */
  verifyArtifact(
    node: NodeSpec,
    version: string,
    artifact: ArtifactSpec | undefined,
    ctx: EffectContext,
    launch?: LaunchSpec,
  ): Promise<ArtifactReport>;
  /** See `NodeSoftware.fetch`. */
  fetch?(
    node: NodeSpec,
    version: string,
    artifact: ArtifactSpec | undefined,
    ctx: EffectContext,
  ): Promise<void>;
  /** See `NodeLifecycle.stop`. */
  stop(
    node: NodeSpec,
    launch: LaunchSpec,
    options: { timeoutMs: number; pollMs: number; enough?: () => Promise<boolean>; wholly?: true },
    ctx: EffectContext,
  ): Promise<void>;
  /** See `NodeSoftware.install`. */
  install(
    node: NodeSpec,
    version: string,
    artifact: ArtifactSpec | undefined,
    launch: LaunchSpec,
    ctx: EffectContext,
  ): Promise<void>;
  /** See `NodeLifecycle.start`. */
  start(node: NodeSpec, launch: LaunchSpec, ctx: EffectContext): Promise<void>;
  /** See `NodeSoftware.installedVersion`. */
  installed(node: NodeSpec, ctx: EffectContext): Promise<string | undefined>;
  /** See `NodeFiles.read`. */
  readFile(node: NodeSpec, path: string, ctx: EffectContext): Promise<Buffer | undefined>;
  /** See `NodeFiles.readHead`. */
  readHead(
    node: NodeSpec,
    of: { readonly directory: string; readonly suffix: string; readonly bytes: number },
    ctx: EffectContext,
  ): Promise<Buffer | undefined>;
  /** See `NodeFiles.write`. */
  writeFile(node: NodeSpec, path: string, content: string | Buffer, ctx: EffectContext): Promise<void>;
  /** See `NodeFiles.remove`. */
  removeFile(node: NodeSpec, path: string, ctx: EffectContext): Promise<void>;
  /** See `NodeData.readMode`. */
  readMode(node: NodeSpec, ctx: EffectContext): Promise<ModeRecord | undefined>;
  /** See `NodeData.writeMode`. */
  writeMode(node: NodeSpec, record: ModeRecord | undefined, ctx: EffectContext): Promise<void>;
  /** See `NodeScratch.node`. */
  scratchNode(node: NodeSpec, name: string): NodeSpec;
  /** See `NodeScratch.fetchBinaries`. */
  programsFor(
    node: NodeSpec,
    version: string,
    artifact: ArtifactSpec | undefined,
    copy: { readonly names: readonly string[]; readonly directory: string },
    ctx: EffectContext,
  ): Promise<DirectoryArtifact>;
  /** See `NodeData.inspect`. */
  dataFacts(
    node: NodeSpec,
    ctx: EffectContext,
    below?: string,
  ): Promise<
    | { readonly path: string; readonly bytes: number; readonly freeBytes: number; readonly empty: boolean }
    | undefined
  >;
  /** See `NodeCopies.copyTo`. */
  copyData(from: NodeSpec, to: NodeSpec, launch: LaunchSpec, ctx: EffectContext): Promise<void>;
  /** See `NodeData.create`. */
  makeDataDirectory(node: NodeSpec, ctx: EffectContext): Promise<void>;
  /** See `NodeData.moveAside`. */
  moveDataAside(
    node: NodeSpec,
    suffix: string,
    launch: LaunchSpec,
    ctx: EffectContext,
    stays?: string,
  ): Promise<string>;
  /** See `NodeCopies.moveTo`. */
  adoptData(from: NodeSpec, to: NodeSpec, ctx: EffectContext): Promise<void>;
  /** See `NodeCopies.removeScratch`. */
  removeScratch(node: NodeSpec, ctx: EffectContext): Promise<void>;
  /** See `NodeWatchdog.arm`. */
  setErrand?(node: NodeSpec, errand: Watchdog, ctx: EffectContext): Promise<boolean>;
  /** See `NodeWatchdog.cancel`. */
  callOffErrand?(node: NodeSpec, name: string, ctx: EffectContext): Promise<boolean>;
  /** See `NodeNetwork.enableQuickack`. */
  quicken?(node: NodeSpec, wanted: QuickackRequest, ctx: EffectContext): Promise<QuickackResult>;
  /** See `NodeExec.run`. */
  runTool(
    node: NodeSpec,
    tool: ToolRun,
    ctx: EffectContext,
  ): Promise<{ code: number; stdout: string; stderr: string }>;
}

/** The dependencies of a system as release 0.1.0 exported them. */
export interface SystemDependencies extends Omit<CurrentSystemDependencies, 'host'> {
  /** Returns the `Host` that manages a node. */
  readonly host: (node: NodeSpec) => Host;
}

type MethodName = Exclude<keyof Host, 'startsAsBefore'>;
type PortMethod = { [P in PortName]-?: readonly [P, keyof NodeHost[P]] }[PortName];
type Methods = Record<string, ((...args: unknown[]) => unknown) | undefined>;

const portMethods: Readonly<Record<MethodName, PortMethod>> = {
  status: ['lifecycle', 'status'],
  start: ['lifecycle', 'start'],
  stop: ['lifecycle', 'stop'],
  nextStart: ['lifecycle', 'nextStart'],
  identify: ['lifecycle', 'identify'],
  obstacles: ['lifecycle', 'preflight'],
  installed: ['software', 'installedVersion'],
  verifyArtifact: ['software', 'verify'],
  fetch: ['software', 'fetch'],
  install: ['software', 'install'],
  claim: ['lock', 'claim'],
  holder: ['lock', 'holder'],
  hold: ['lock', 'acquire'],
  release: ['lock', 'release'],
  releaseTimers: ['lock', 'releaseTimers'],
  readFile: ['files', 'read'],
  readHead: ['files', 'readHead'],
  writeFile: ['files', 'write'],
  removeFile: ['files', 'remove'],
  dataFacts: ['data', 'inspect'],
  makeDataDirectory: ['data', 'create'],
  moveDataAside: ['data', 'moveAside'],
  readMode: ['data', 'readMode'],
  writeMode: ['data', 'writeMode'],
  runTool: ['exec', 'run'],
  setErrand: ['watchdog', 'arm'],
  callOffErrand: ['watchdog', 'cancel'],
  quicken: ['network', 'enableQuickack'],
  scratchNode: ['scratch', 'node'],
  programsFor: ['scratch', 'fetchBinaries'],
  copyData: ['copies', 'copyTo'],
  adoptData: ['copies', 'moveTo'],
  removeScratch: ['copies', 'removeScratch'],
};

const methodsOf = (object: object): Methods => object as Methods;

/** A port is present if the plugin has any of its methods. */
export function fromReleasedHost(host: Host, node: NodeSpec): NodeHost {
  const ports: Partial<Record<PortName, object>> = { lifecycle: { usesServiceConfig: host.startsAsBefore } };
  for (const [name, [port, method]] of Object.entries(portMethods)) {
    const bound = methodsOf(host)[name]?.bind(host, node);
    if (bound) ports[port] = { ...ports[port], [method]: bound };
  }
  // The two watchdog methods were optional independently of each other.
  ports.watchdog = host.setErrand && { cancel: () => Promise.resolve(true), ...ports.watchdog };
  return bindHost(node, ports as NodePorts);
}

/**
 * Presents node ports as a `Host`. All methods are own properties, because plugins copy and wrap them.
 *
 * @param example A host of the same kind, which determines the optional methods. If it is omitted, the result
 * has all of them, as the `installed` kind does.
 */
export function toReleasedHost(hostOf: HostLookup, example?: NodeHost): Host {
  const host: Record<string, unknown> = {};
  if (!example || example.lifecycle.usesServiceConfig) host['startsAsBefore'] = true;
  for (const [name, [port, method]] of Object.entries(portMethods)) {
    const wasOptional = port === 'watchdog' || port === 'network';
    if (example && (wasOptional ? !example.has(port) : !methodsOf(example[port])[method])) continue;
    const call = (node: NodeSpec, ...args: unknown[]): unknown =>
      methodsOf(hostOf(node)[port])[method]?.(...args);
    // Every other method returns a promise, so it must reject instead of throwing.
    host[name] =
      name === 'scratchNode' ? call : async (...args: Parameters<typeof call>) => await call(...args);
  }
  return host as unknown as Host;
}
