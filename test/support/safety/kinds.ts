import { join } from 'node:path';
import { expect } from 'vitest';
import { formationStages, type RollgateClient, type RunHandle } from '../../../client/index.js';
import { MaintenanceSpec } from '../../../core/kinds/maintenance/spec.js';
import { StorageChangeSpec } from '../../../core/kinds/storage-change/spec.js';
import { ClusterFormationSpec } from '../../../core/kinds/cluster-formation/spec.js';
import { StorageMigrationSpec } from '../../../core/kinds/major-upgrade/spec.js';
import { startInPlace } from '../../../lab/scenario/crash/postgres-in-place.js';
import { sampleGrowth } from '../../../lab/scenario/postgres-growth.js';
import { sampleUpgrade } from '../../../lab/scenario/run.js';
import { type Application, idsOf, type Subject } from './subject.js';
import { SwitchoverSpec } from '../../../core/kinds/switchover/spec.js';

export const replicaOf = (subject: Application): string =>
  idsOf(subject).findLast((id) => id !== subject.primary) ?? expect.unreachable();

type Start = (
  client: RollgateClient,
  subject: Application & Partial<Subject>,
  approvals: string[],
) => Promise<RunHandle>;

const fields = ({ cluster, upgrade }: Parameters<Start>[1], before: string[]) => ({
  name: 'run',
  cluster: cluster.name,
  accept: upgrade?.accept ?? [],
  soak: '0s',
  onFailure: 'wait',
  approvals: { before },
  probe: { writers: 1, interval: '100ms' },
  timeouts: { rejoin: '30s', switchover: '45s' },
});

/** Starts each kind of run. Those that delete data wait for approval first. */
export const kinds = {
  upgrade: (client, subject, approvals) =>
    client.start({
      cluster: subject.cluster,
      upgrade: sampleUpgrade(subject.cluster, {
        ...fields(subject, approvals),
        ...subject.upgrade,
        switch: { approval: false },
      }),
    }),
  restart: (client, subject, approvals) =>
    client.startMaintenance({
      cluster: subject.cluster,
      maintenance: MaintenanceSpec.parse(fields(subject, approvals)),
    }),
  switchover: (client, subject, approvals) =>
    client.startRun({
      cluster: subject.cluster,
      switchover: SwitchoverSpec.parse({
        ...fields(subject, approvals),
        to: subject.cluster.system === 'vault' ? undefined : replicaOf(subject),
      }),
    }),
  drain: (client, subject) =>
    client.drain({
      cluster: subject.cluster,
      node: replicaOf(subject),
      accept: subject.upgrade?.accept ?? [],
    }),
  rebuild: (client, subject) =>
    client.startGrowth({
      cluster: subject.cluster,
      growth: sampleGrowth(subject.cluster, {
        ...fields(subject, [`rebuild/${replicaOf(subject)}`]),
        rebuild: [replicaOf(subject)],
        restart: false,
      }),
    }),
  storage: (client, subject) =>
    client.startStorageChange({
      cluster: subject.cluster,
      storageChange: StorageChangeSpec.parse({
        ...fields(subject, []),
        nodes: [replicaOf(subject)],
        feedFor: '500ms',
        to: { directory: join(subject.directory, 'disk', '{node}') },
      }),
    }),
  'in-place': (client, { cluster }) => startInPlace(client, cluster, { accept: ['same-archive'] }),
  'blue-green': (client, { cluster, destination = expect.unreachable() }) =>
    client.startMigration({
      cluster,
      destination,
      migration: StorageMigrationSpec.parse({
        name: 'run',
        source: cluster.name,
        destination: destination.name,
        onFailure: 'wait',
        cutover: { maxWritePause: '10s' },
        observe: { for: '1s' },
      }),
    }),
  formation: (client, subject, approvals) =>
    client.startFormation({
      cluster: subject.cluster,
      stages: formationStages,
      formation: ClusterFormationSpec.parse({
        ...fields(subject, approvals),
        seed: 'etcd-1',
        version: '3.5.35',
        expand: ['etcd-2'],
        leader: 'etcd-2',
      }),
    }),
} satisfies Record<string, Start>;

export type Kind = keyof typeof kinds;
