import { dirname, relative, resolve } from 'node:path';
import type { ClusterSpec, NextStart, Obstacle, SecretResolver } from '../../../../core/index.js';
import { configuredLogin, type Login } from '../clone/login.js';
import { isBelow, type HostContext } from '../clone/host-context.js';
import type { Members } from '../clone/members.js';
import { findMatchingBinDir, packageBinDirs } from '../clone/prerequisites.js';
import { type Conninfo, parseConninfo, redirect } from '../server/conninfo.js';
import { settingsOf } from '../server/sessions.js';
import { fileOptions } from '../upgrade/preflight/psql.js';
import type { ReplicaDependencies } from '../upgrade/replica.js';
import { type Configuration, predictConfiguration } from './configuration.js';
import { type DiskLayout, inspectDiskLayout } from './directory.js';

export interface GrowthDependencies extends ReplicaDependencies {
  readonly secrets: SecretResolver;
}

/**
 * Describes how to create a new or rebuilt replica. The preflight checks and the base backup both use this
 * description, so the plan tests what the run will do.
 */
export interface Joiner extends DiskLayout {
  readonly bin: string;
  readonly next: NextStart | undefined;
  readonly configuration: Configuration;
  /** The node's future `primary_conninfo`. */
  readonly conninfo: Conninfo;
  /** Explains in the plan where the credentials come from. */
  readonly loginNote: string;
  /**
   * The same connection for tools that run before the data directory exists. Its file paths refer to
   * `configDir`.
   */
  readonly login: Login;
}

/** Returns a blocker if the host lacks the binaries of the primary's major version. */
export async function inspectJoiner(
  secrets: SecretResolver,
  cluster: ClusterSpec,
  hostCtx: HostContext,
  members: Members,
): Promise<Joiner | Obstacle> {
  const { host, spec, dataDir, ctx } = hostCtx;
  const { primary } = members;
  const next = await host.lifecycle.nextStart?.(ctx);
  const [version = ''] = (primary.settings['server_version'] ?? '').split(' ');
  const major = parseInt(version, 10);
  const artifact = cluster.artifacts[version]?.path;
  const installed = [
    ...(next?.command.slice(0, 1).map((path) => dirname(path)) ?? []),
    primary.bin,
    ...packageBinDirs(major),
  ];
  // Prefer the installation that the cluster file declares. Other locations count only if the node starts
  // through its own service.
  const bin = await findMatchingBinDir(hostCtx, primary, [
    ...(artifact === undefined ? [] : [`${artifact}/bin`]),
    ...(host.lifecycle.usesServiceConfig ? installed : []),
  ]);
  if (typeof bin !== 'string') return bin;
  const disks = await inspectDiskLayout(hostCtx, primary.tablespaces);
  const configuration = await predictConfiguration(hostCtx, primary, {
    bin,
    next,
    configDir: disks.configDir,
  });
  const { loginNote, options } = await chooseLogin(secrets, cluster, hostCtx, configuration, members);
  const conninfo = redirect(options, spec, primary.spec);
  // Certificates and password files may be inside the data directory, which a rebuild moves aside.
  // `sslrootcert=system` is a keyword, not a path.
  const stagingOptions = [...conninfo].map(([key, value]): [string, string] => {
    const path = resolve(dataDir, value);
    const isInData = fileOptions.includes(key) && value !== 'system' && isBelow(dataDir, path);
    return [key, isInData ? resolve(disks.configDir, relative(dataDir, path)) : value];
  });
  const login = { bin, conninfo: new Map(stagingOptions), env: next?.env ?? {} };
  return { ...disks, bin, next, configuration, conninfo, loginNote, login };
}

/**
 * Prefers the node's previous `primary_conninfo`, then another replica's, and then the cluster file's
 * credentials.
 */
async function chooseLogin(
  secrets: SecretResolver,
  cluster: ClusterSpec,
  hostCtx: HostContext,
  configuration: Configuration,
  { replicas }: Members,
): Promise<{ readonly loginNote: string; readonly options: Conninfo }> {
  for (const { node, settings } of [{ ...configuration, node: undefined }, ...replicas]) {
    const text = settings['primary_conninfo'];
    if (text)
      return {
        loginNote:
          node === undefined
            ? 'with its existing primary_conninfo'
            : `with the primary_conninfo options of ${node}`,
        options: parseConninfo(text),
      };
  }
  const settings = settingsOf(cluster);
  const { user, password } = settings.replication ?? settings;
  const role = settings.replication
    ? user
    : `${user}, the role that rollgate uses (set settings.replication to use a different role)`;
  const passwordNote =
    password === undefined ? '' : '. The password will be stored in postgresql.auto.conf on the nodes';
  return {
    loginNote: `as ${role}${passwordNote}`,
    options: await configuredLogin(secrets, hostCtx, settings),
  };
}
