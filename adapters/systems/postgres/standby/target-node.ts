import { dirname } from 'node:path';
import {
  type ClusterSpec,
  type EffectContext,
  listed,
  type MigrationFacet,
  type Obstacle,
  type Pair,
  RollgateError,
} from '../../../../core/index.js';
import { compareVersions } from '../../../../core/plan/version-path.js';
import type { GrowthFacet } from '../../../../core/ports/growth.js';
import { configuredLogin, type Login } from '../clone/login.js';
import type { HostContext } from '../clone/host-context.js';
import type { Member } from '../clone/members.js';
import { findBinDir, packageBinDirs } from '../clone/prerequisites.js';
import { externalConfigFile, readOfflineSettings } from '../growth/configuration.js';
import { hostContextFor } from '../growth/growth.js';
import type { GrowthDependencies } from '../growth/joiner.js';
import type { Conninfo } from '../server/conninfo.js';
import { isManaged, settingsOf } from '../server/sessions.js';
import { targetArchiving } from '../backup/target.js';
import { archiverOf } from '../server/archiver.js';
import type { Settings } from '../clone/settings.js';

/**
 * The Patroni configuration of a node without data. It contains passwords, so never log it or return it from
 * an activity.
 */
interface ManagedConfig {
  /** The directories in which Patroni searches for the PostgreSQL binaries. */
  readonly directories: readonly string[];
  readonly conninfo: Conninfo;
  /** The server settings with which Patroni creates the cluster. */
  readonly parameters: Settings;
  /** The pg_hba.conf that Patroni writes, or `undefined` if it leaves the file unchanged. */
  readonly hostRules: string | undefined;
  /** Whether the configuration files are outside the data directory. */
  readonly hasFilesElsewhere: boolean;
}

/** The operations that are needed if Patroni manages the source or target cluster. */
export interface Manager {
  /** @throws SYSTEM_REFUSED if the service definition does not lead to the configuration. */
  readConfig(hostCtx: HostContext): Promise<ManagedConfig>;
  /** Checks that Patroni would form a cluster from these nodes, using the existing data on one of them. */
  obstacles(pair: Pair, primary: Member, hosts: readonly HostContext[]): Promise<Obstacle[]>;
  /** Rewrites a blocker's remedy for a cluster that Patroni manages. */
  adaptRemedy(pair: Pair, obstacle: Obstacle): Obstacle;
  /** Adds slots to Patroni's `ignore_slots`, or removes them. */
  ignoreSlots(
    cluster: ClusterSpec,
    type: 'logical' | 'physical',
    names: readonly string[],
    ignored: boolean,
  ): Promise<void>;
  /**
   * Removes the cluster with this system identifier from the DCS. All members must be stopped. This is
   * idempotent.
   */
  forget(hostCtx: HostContext, identity: string): Promise<void>;
}

export interface StandbyDependencies extends GrowthDependencies {
  readonly migration: MigrationFacet;
  readonly growth: GrowthFacet;
  readonly manager: Manager;
}

export const hostContextsFor = (
  deps: StandbyDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): HostContext[] => cluster.nodes.map(({ id }) => hostContextFor(deps, cluster, id, ctx));

/**
 * A node of the target cluster. Preflight checks and activities share this description, so the plan tests
 * what the run uses.
 */
export interface TargetNode {
  readonly hostCtx: HostContext;
  /** The PostgreSQL version that the node's service runs. */
  readonly version: string;
  /** The binary directories of the source's version and the target's version. */
  readonly oldBin: string;
  readonly newBin: string;
  /** The replication login for the source. */
  readonly login: Login;
  /** The node's postgresql.conf, if it is outside the data directory and Patroni does not manage it. */
  readonly configFile: string | undefined;
  readonly managed: ManagedConfig | undefined;
}

/** A local host defaults to its newest declared artifact. */
export async function findTargetVersion(
  cluster: ClusterSpec,
  { host, ctx }: HostContext,
): Promise<string | undefined> {
  const declared = host.lifecycle.usesServiceConfig
    ? []
    : Object.keys(cluster.artifacts).sort(compareVersions);
  return (await host.software.installedVersion(ctx)) ?? declared.at(-1);
}

export async function inspectTargetNode(
  { secrets, manager }: StandbyDependencies,
  { source, destination }: Pair,
  primary: Member,
  hostCtx: HostContext,
): Promise<TargetNode | Obstacle> {
  const { id, host, ctx } = hostCtx;
  const notFound = (subject: string, remedy: string): Obstacle => ({
    code: 'PG_JOINER_SOFTWARE',
    node: id,
    remedy,
    message: `could not find ${subject} on ${id}`,
  });
  const version = await findTargetVersion(destination, hostCtx);
  if (version === undefined)
    return notFound(
      'the PostgreSQL installation specified in the cluster file',
      `Install the new PostgreSQL version on the host. For a local host, declare the version under artifacts in the cluster file of ${destination.name}.`,
    );
  const next = await host.lifecycle.nextStart?.(ctx);
  const managed = isManaged(destination) ? await manager.readConfig(hostCtx) : undefined;
  const declared = (major: number): string[] =>
    [destination, source].flatMap(({ artifacts }) =>
      Object.entries(artifacts).flatMap(([release, { path }]) =>
        parseInt(release, 10) === major && path !== undefined ? [`${path}/bin`] : [],
      ),
    );
  const [from, to] = [parseInt(primary.settings['server_version'] ?? '', 10), parseInt(version, 10)];
  const candidates = {
    oldBin: [...declared(from), primary.bin, ...packageBinDirs(from)],
    newBin: managed?.directories ?? [
      ...declared(to),
      ...(next?.command.slice(0, 1).map((path) => dirname(path)) ?? []),
      ...packageBinDirs(to),
    ],
  };
  const oldBin = await findBinDir(hostCtx, from, candidates.oldBin, ['pg_controldata', 'pg_ctl']);
  const newBin = await findBinDir(hostCtx, to, candidates.newBin, ['initdb', 'pg_upgrade']);
  if (oldBin === undefined || newBin === undefined) {
    const [major, searched] = oldBin === undefined ? [from, candidates.oldBin] : [to, candidates.newBin];
    return notFound(
      `the PostgreSQL ${major} binaries (searched ${listed([...new Set(searched)])})`,
      `Install the server and client packages for PostgreSQL ${from} and ${to} on ${id}, each with the extensions that ${source.name} uses.${managed ? ` Set Patroni's bin_dir to the PostgreSQL ${to} binaries.` : ''} PostgreSQL ${from} does not need a data directory or a service.`,
    );
  }
  // This login connects to the source, so the source's TLS settings apply.
  const settings = { ...settingsOf(destination), tls: settingsOf(source).tls };
  const conninfo = managed?.conninfo ?? (await configuredLogin(secrets, hostCtx, settings));
  return {
    hostCtx,
    version,
    oldBin,
    newBin,
    managed,
    login: { bin: oldBin, conninfo, env: next?.env ?? {} },
    configFile: managed ? undefined : externalConfigFile(hostCtx, next),
  };
}

export async function requireTargetNode(...input: Parameters<typeof inspectTargetNode>): Promise<TargetNode> {
  const target = await inspectTargetNode(...input);
  if ('code' in target) throw new RollgateError('SYSTEM_REFUSED', target.message, target.remedy);
  return target;
}

/** If the target is backed up with pgBackRest, returns the node's archive settings and those that rollgate adds. */
export async function archiveSettings(
  pair: Pair,
  primary: Member,
  { hostCtx, newBin, configFile, managed }: TargetNode,
): Promise<{ readonly own?: Settings; readonly added?: Settings }> {
  const added = targetArchiving(pair, primary);
  // Patroni would report an overridden mode as a pending restart. In its YAML, the mode may be a boolean.
  if (!added || ['off', 'false'].includes(managed?.parameters['archive_mode'] ?? '')) return {};
  const own =
    configFile === undefined
      ? { archive_mode: 'off', ...managed?.parameters }
      : await readOfflineSettings(hostCtx, newBin, configFile, '', Object.keys(added));
  return archiverOf({ settings: own }) === '' ? { added } : { own };
}
