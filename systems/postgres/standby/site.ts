import { dirname } from 'node:path';
import {
  type ClusterSpec,
  type EffectContext,
  listed,
  type MigrationFacet,
  type Obstacle,
  type Pair,
  RollgateError,
} from '../../../core/index.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import type { GrowthFacet } from '../../../core/ports/growth.js';
import { configuredLogin, type Login } from '../clone/login.js';
import type { Machine } from '../clone/machine.js';
import type { Member } from '../clone/members.js';
import { programsIn, usualPlaces } from '../clone/prerequisites.js';
import { externalConfigFile } from '../growth/configuration.js';
import { joinerOf } from '../growth/growth.js';
import type { GrowthDependencies } from '../growth/joiner.js';
import type { Conninfo } from '../server/conninfo.js';
import { isManaged, settingsOf } from '../server/sessions.js';

/** What the manager of a node that has no data yet will do with it. It holds passwords: never log or return it. */
interface Managed {
  /** Where it looks for the server's programs. */
  readonly places: readonly string[];
  /** Its log-in for replication. */
  readonly conninfo: Conninfo;
  /** The rules that it writes; `undefined`: it leaves the file as it is. */
  readonly hostRules: string | undefined;
  /** Whether it keeps the server's configuration outside of the data directory. */
  readonly hasFilesElsewhere: boolean;
}

/** What a start from a standby needs of Patroni, where that manages a side. */
export interface Manager {
  /** @throws SYSTEM_REFUSED when the service of the node does not show that */
  given(machine: Machine): Promise<Managed>;
  /** Whether it would make a cluster of these nodes, of the data that it finds on one of them. */
  obstacles(pair: Pair, primary: Member, machines: readonly Machine[]): Promise<Obstacle[]>;
  /** With the remedy as it is under the manager. */
  inItsWords(pair: Pair, obstacle: Obstacle): Obstacle;
  /** Have it leave slots alone, or no more. */
  spare(
    cluster: ClusterSpec,
    type: 'logical' | 'physical',
    names: readonly string[],
    wanted: boolean,
  ): Promise<void>;
  /** Have its store forget the cluster of that system identifier, none of whose members runs. Idempotent. */
  forget(machine: Machine, identity: string): Promise<void>;
}

export interface StandbyDependencies extends GrowthDependencies {
  readonly migration: MigrationFacet;
  readonly growth: GrowthFacet;
  readonly manager: Manager;
}

export const machinesOf = (deps: StandbyDependencies, cluster: ClusterSpec, ctx: EffectContext): Machine[] =>
  cluster.nodes.map(({ id }) => joinerOf(deps, cluster, id, ctx));

/** A machine of the destination, and what is found there. `inspect` tries what the effects use. */
export interface Site {
  readonly machine: Machine;
  /** What its service runs. */
  readonly version: string;
  /** The directories of the programs of the source's version, and of that one. */
  readonly former: string;
  readonly later: string;
  /** For replication, on the source. */
  readonly login: Login;
  /** Its own postgresql.conf outside of the data directory, where no manager writes that. */
  readonly ownFile: string | undefined;
  readonly managed: Managed | undefined;
}

/** What is installed for the node; a local one that has nothing yet gets the latest of its artifacts. */
export async function versionOf(cluster: ClusterSpec, { host, ctx }: Machine): Promise<string | undefined> {
  const declared = host.lifecycle.usesServiceConfig
    ? []
    : Object.keys(cluster.artifacts).sort(compareVersions);
  return (await host.software.installedVersion(ctx)) ?? declared.at(-1);
}

export async function lookAtSite(
  { secrets, manager }: StandbyDependencies,
  { source, destination }: Pair,
  primary: Member,
  machine: Machine,
): Promise<Site | Obstacle> {
  const { id, host, ctx } = machine;
  const lacking = (what: string, remedy: string): Obstacle => ({
    code: 'PG_JOINER_SOFTWARE',
    node: id,
    remedy,
    message: `could not find ${what} on ${id}`,
  });
  const version = await versionOf(destination, machine);
  if (version === undefined)
    return lacking(
      'the PostgreSQL installation specified in the cluster file',
      `Install the new PostgreSQL version on the host. For a local host, declare the version under artifacts in the cluster file of ${destination.name}.`,
    );
  const next = await host.lifecycle.nextStart?.(ctx);
  const managed = isManaged(destination) ? await manager.given(machine) : undefined;
  const declared = (major: number): string[] =>
    [destination, source].flatMap(({ artifacts }) =>
      Object.entries(artifacts).flatMap(([of, { path }]) =>
        parseInt(of, 10) === major && path !== undefined ? [`${path}/bin`] : [],
      ),
    );
  const [from, to] = [parseInt(primary.settings['server_version'] ?? '', 10), parseInt(version, 10)];
  const places = {
    former: [...declared(from), primary.bin, ...usualPlaces(from)],
    later: managed?.places ?? [
      ...declared(to),
      ...(next?.command.slice(0, 1).map((word) => dirname(word)) ?? []),
      ...usualPlaces(to),
    ],
  };
  const former = await programsIn(machine, from, places.former, ['pg_controldata', 'pg_ctl']);
  const later = await programsIn(machine, to, places.later, ['initdb', 'pg_upgrade']);
  if (former === undefined || later === undefined) {
    const [major, looked] = former === undefined ? [from, places.former] : [to, places.later];
    return lacking(
      `the PostgreSQL ${major} binaries (searched ${listed([...new Set(looked)])})`,
      `Install the server and client packages for PostgreSQL ${from} and ${to} on ${id}, each with the extensions that ${source.name} uses.${managed ? ` Set Patroni's bin_dir to the PostgreSQL ${to} binaries.` : ''} PostgreSQL ${from} does not need a data directory or a service.`,
    );
  }
  const settings = { ...settingsOf(destination), tls: settingsOf(source).tls };
  const conninfo = managed?.conninfo ?? (await configuredLogin(secrets, machine, settings));
  return {
    machine,
    version,
    former,
    later,
    managed,
    login: { bin: former, conninfo, env: next?.env ?? {} },
    ownFile: managed ? undefined : externalConfigFile(machine, next),
  };
}

/** @throws SYSTEM_REFUSED with what the plan would have refused */
export async function siteOf(...input: Parameters<typeof lookAtSite>): Promise<Site> {
  const site = await lookAtSite(...input);
  if ('code' in site) throw new RollgateError('SYSTEM_REFUSED', site.message, site.remedy);
  return site;
}
