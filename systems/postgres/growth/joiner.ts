import { dirname, relative, resolve } from 'node:path';
import type { ClusterSpec, NextStart, Obstacle, SecretResolver } from '../../../core/index.js';
import { configuredLogin, type Login } from '../clone/login.js';
import { isBelow, type Machine } from '../clone/machine.js';
import type { Members } from '../clone/members.js';
import { findPrograms, usualPlaces } from '../clone/prerequisites.js';
import { type Conninfo, parseConninfo, redirect } from '../server/conninfo.js';
import { settingsOf } from '../server/sessions.js';
import { fileOptions } from '../upgrade/preflight/psql.js';
import type { ReplicaDependencies } from '../upgrade/replica.js';
import { type Configuration, configurationOf } from './configuration.js';
import { type Disks, lookAtDisks } from './directory.js';

export interface GrowthDependencies extends ReplicaDependencies {
  readonly secrets: SecretResolver;
}

/** How a node would be made: `inspect` tries what `fill` uses. */
export interface Joiner extends Disks {
  readonly bin: string;
  readonly next: NextStart | undefined;
  readonly configuration: Configuration;
  /** Its primary_conninfo. */
  readonly conninfo: Conninfo;
  /** Whose login that is, for people. */
  readonly whose: string;
  /** The same for programs that run before it has its data directory. */
  readonly login: Login;
}

export async function lookAtJoiner(
  secrets: SecretResolver,
  cluster: ClusterSpec,
  machine: Machine,
  members: Members,
): Promise<Joiner | Obstacle> {
  const { host, spec, dataDir, ctx } = machine;
  const { primary } = members;
  const next = await host.lifecycle.nextStart?.(ctx);
  const [version = ''] = (primary.settings['server_version'] ?? '').split(' ');
  const major = parseInt(version, 10);
  const artifact = cluster.artifacts[version]?.path;
  const installed = [
    ...(next?.command.slice(0, 1).map((word) => dirname(word)) ?? []),
    primary.bin,
    ...usualPlaces(major),
  ];
  const bin = await findPrograms(machine, primary, [
    ...(artifact === undefined ? [] : [`${artifact}/bin`]),
    ...(host.lifecycle.usesServiceConfig ? installed : []),
  ]);
  if (typeof bin !== 'string') return bin;
  const disks = await lookAtDisks(machine, primary.tablespaces);
  const configuration = await configurationOf(machine, primary, { bin, next, own: disks.own });
  const { whose, options } = await loginOf(secrets, cluster, machine, configuration, members);
  const conninfo = redirect(options, spec, primary.spec);
  const meanwhile = [...conninfo].map(([key, value]): [string, string] => {
    const path = resolve(dataDir, value);
    const isInData = fileOptions.includes(key) && value !== 'system' && isBelow(dataDir, path);
    return [key, isInData ? resolve(disks.own, relative(dataDir, path)) : value];
  });
  const login = { bin, conninfo: new Map(meanwhile), env: next?.env ?? {} };
  return { ...disks, bin, next, configuration, conninfo, whose, login };
}

async function loginOf(
  secrets: SecretResolver,
  cluster: ClusterSpec,
  machine: Machine,
  own: Configuration,
  { replicas }: Members,
): Promise<{ readonly whose: string; readonly options: Conninfo }> {
  for (const { node, settings } of [{ ...own, node: undefined }, ...replicas]) {
    const text = settings['primary_conninfo'];
    if (text)
      return {
        whose:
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
  const kept =
    password === undefined ? '' : '. The password will be stored in postgresql.auto.conf on the nodes';
  return { whose: `as ${role}${kept}`, options: await configuredLogin(secrets, machine, settings) };
}
