import { etcdChanges } from './etcd/changes.js';
import { makeMembers } from './etcd/members.js';
import type { Change } from './generate.js';
import { patroniChanges } from './patroni/changes.js';
import { makeManaged } from './patroni/managed.js';
import { postgresChanges } from './postgres/changes.js';
import { makeServers } from './postgres/servers.js';
import type { Testbed } from './run.js';

const testbed = <C extends Change>(
  changes: readonly C[],
  make: (changes: readonly C[], where: Parameters<Testbed['make']>[1]) => ReturnType<Testbed['make']>,
): Testbed => ({
  changes,
  make: (selected, where) =>
    make(
      changes.filter((change) => selected.includes(change)),
      where,
    ),
});

/** The cluster types that `--on` selects in the pairwise test. `patroni` needs the test machines. */
export const testbeds: Readonly<Record<string, Testbed>> = {
  postgres: testbed(postgresChanges, makeServers),
  etcd: testbed(etcdChanges, makeMembers),
  patroni: testbed(patroniChanges, makeManaged),
};
