import { expect, it } from 'vitest';
import { type ClusterSpec, outcomeOf } from '../../../core/index.js';
import { discoverCluster } from '../../../adapters/discovery/index.js';
import { machineAddress, onMachine, sshConfig } from '../../../lab/machines/machine.js';
import { runSql } from '../../../lab/machines/majors.js';
import { machineOf } from '../../../lab/machines/postgres-cluster.js';
import { dataDirOf, untilCleanedUp } from '../../../lab/patroni/cluster.js';
import { createInPlaceCluster, upgradeTo18 } from '../../../lab/patroni/in-place.js';
import { pooler } from '../../../lab/patroni/routers.js';
import { sampleContext } from '../../../lab/postgres/sample-cluster.js';
import { runOn } from '../../../lab/scenario/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { type RestorePoint, startLedger } from '../../support/postgres/restore-points.js';
import { onHosts } from '../before-init.js';
import { approve, waitForApproval, waitForState } from '../major.js';
import {
  expectRestorable,
  grantAccess,
  installPgBackRest,
  onRepository,
  startBackups,
} from '../pgbackrest.js';

/** Adds the `backup` setting that `rollgate discover` detects. */
async function withDetectedBackup(cluster: ClusterSpec): Promise<ClusterSpec> {
  const { spec } = await discoverCluster({
    url: `postgres://postgres@${machineAddress(1)}`,
    tls: {},
    login: 'root',
    sshConfig: sshConfig(),
    signal: sampleContext.signal,
  });
  // The run connects with its own login, which has only the generated sudo rules.
  const detected = {
    backup: JSON.parse(JSON.stringify(spec.settings['backup']).replace('root@', 'rollgate@')) as unknown,
  };
  expect(detected).toMatchObject({
    backup: {
      rootFiles: ['/etc/pgbackrest/pgbackrest.conf', '/etc/pgbackrest/conf.d/db.conf'],
      repositoryHost: { user: 'pgbackrest', rootFiles: ['/etc/pgbackrest/conf.d/old.conf'] },
    },
  });
  return { ...cluster, settings: { ...cluster.settings, ...detected } };
}

const readConfiguration = async () =>
  (
    await onHosts("find /etc/pgbackrest* -type f -printf '%p %u %g %m\\n' -exec cat {} ';'", [1, 2, 3, 4])
  ).join('\n');

/** The new version fails after it has used the linked files, so the rollback must promote the spare. */
const breakNewVersion = `cd /usr/lib/postgresql/19/bin; cp postgres postgres.real; cat >postgres <<'X'
#!/bin/sh
[ -e ${dataDirOf(14)}/PG_VERSION ] || case "$*" in *--wal_keep_size*) timeout 2 "$0.real" "$@"; exit 1 ;; esac
exec "$0.real" "$@"
X`;

it('pgBackRest restores to points around a rolled-back and a completed in-place upgrade to 19', async () => {
  const old = { machine: 2, stanza: 'old', major: 14, label: '' };
  const oldPoints: RestorePoint[] = [];
  let newPoint: RestorePoint;
  let original = '';
  await runOn(
    {
      make: createInPlaceCluster,
      start: (client, cluster) =>
        client.startInPlaceUpgrade({
          cluster,
          inPlace: upgradeTo18(cluster.name, { to: '19', onFailure: 'rollback' }),
        }),
    },
    {
      async before(sample) {
        await installPgBackRest([1, 2, 3]);
        await onHosts(
          "echo 'deb [trusted=yes] file:/srv/repo/current ./' >>/etc/apt/sources.list; apt-get update",
          [1, 2, 3],
        );
        old.label = await startBackups(sample);
        original = await readConfiguration();
        const cluster = await withDetectedBackup(sample.cluster);
        await grantAccess(cluster);
        return cluster;
      },
      async during(context) {
        const ledger = startLedger([{ ...pooler, database: 'app' }]);
        const mark = async (name: string) => {
          const leader = (await context.sample.members()).find(({ role }) => role === 'leader');
          return ledger.mark(name, (sql) => runSql(machineOf(leader?.name ?? ''), 'app', sql));
        };
        await waitForApproval(context, 'cutover');
        await onMachine(1, breakNewVersion);
        oldPoints.push(await mark('before_failure'));
        await approve(context, 'cutover');
        const state = await waitForState(context, 'the rollback', (s) => outcomeOf(s) === 'rolled-back');
        await context.handle.result();
        expect(JSON.stringify([state.followUps, state.unverified])).not.toContain('backup');
        expect(await readConfiguration()).toBe(original);
        oldPoints.push(await mark('after_rollback'));

        await onMachine(1, 'cd /usr/lib/postgresql/19/bin; mv postgres.real postgres');
        await untilCleanedUp(context.sample);
        await context.startAgain();
        await waitForApproval(context, 'cutover');
        oldPoints.push(await mark('before_cutover'));
        await approve(context, 'cutover');
        await waitForApproval(context, 'accept');
        newPoint = await mark('after_backup');
        await approve(context, 'accept');
        await waitForState(context, 'the end', (s) => outcomeOf(s) === 'completed');
      },
      async after(_, { state }) {
        const summary = summarize(state);
        const { first, uncovered } = summary.backupCoverage ?? {};
        expect(uncovered).toEqual({ from: expect.any(String) as unknown, until: first?.finishedAt });
        expect(await readConfiguration()).toBe(original.replaceAll(dataDirOf(14), dataDirOf(19)));
        for (const point of oldPoints) await expectRestorable(point, old);
        await expectRestorable(newPoint, { ...old, major: 19, label: first?.label });
        // The operator's scheduled command needs no change.
        await onRepository('--stanza=old --type=incr backup');
        expect(await onRepository('--stanza=old info')).toContain(`incr backup: ${first?.label ?? ''}_`);
      },
    },
  );
}, 1_800_000);
