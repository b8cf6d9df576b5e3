import { ClusterSpec } from '../../core/index.js';
import { machineAddress } from '../machines/machine.js';
import type { MajorPair } from '../machines/major-pair.js';
import { bootNewMachines, newIds, packagedNode, destroyMachines } from '../machines/majors.js';
import { machineOf } from '../machines/postgres-cluster.js';
import { samplePgDump } from '../postgres/binaries.js';
import {
  configuration,
  createPatroniCluster,
  dataDirOf,
  type PatroniCluster,
  unit,
  memberDefaults,
} from './cluster.js';
import { routeBoth } from './routers.js';

export type PatroniPair = PatroniCluster & MajorPair;

/**
 * Sets up a major upgrade under Patroni. The source has three PostgreSQL 14 nodes behind HAProxy and
 * PgBouncer. On the target hosts (n5 and up), Patroni is configured for 18 with a new scope in the same DCS,
 * but has never run.
 * @param content SQL that populates the database `app`
 */
export async function createPatroniPair({
  name,
  directory,
  newNodes,
  content,
}: {
  readonly name: string;
  readonly directory: string;
  readonly newNodes: number;
  readonly content: string;
}): Promise<PatroniPair> {
  const scope = `${name}-18`;
  const settings = {
    user: 'postgres',
    database: 'app',
    pgDump: await samplePgDump(),
    manager: 'patroni',
    patroni: { port: 8008 },
  };
  const destination = ClusterSpec.parse({
    name: scope,
    system: 'postgres',
    settings,
    nodes: newIds(newNodes).map((id) => packagedNode(id, { major: 18, unit, dataDir: dataDirOf(18) })),
  });
  const [source] = await Promise.all([
    createPatroniCluster({ name, directory, major: 14, content }),
    bootNewMachines(
      destination,
      (id) => `cat > /etc/patroni/config.yml <<'X'
${configuration({ id, machine: machineOf(id), scope, synchronous: false, ...memberDefaults(18) })}X`,
    ),
  ]);
  const serversOf = ({ nodes }: ClusterSpec) =>
    nodes.map(({ id }) => ({ id, address: machineAddress(machineOf(id)) }));
  const routing = await routeBoth(serversOf(source.cluster), serversOf(destination));
  return {
    ...source,
    cluster: { ...source.cluster, settings, routing },
    destination: { ...destination, routing },
    async destroy() {
      await destroyMachines(destination);
      await source.destroy();
    },
  };
}
