import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { parse } from 'yaml';
import { awaitedApproval, ClusterSpec, isOver, outcomeOf } from '../../core/index.js';
import { machineAddress, onMachine, resetMachines, sshConfig } from '../../lab/machines/machine.js';
import { runOn } from '../../lab/scenario/run.js';
import { valkeyUpgrade } from '../../lab/valkey/upgrade.js';
import { spawnCli } from '../support/client/cli-process.js';
import { runLog } from './upgrade.js';

const to = '7.2.15';
const onAll = (script: (machine: number) => string) =>
  Promise.all([1, 2, 3].map((n) => onMachine(n, script(n))));

const startSentinel = `
  printf '%s\\n' 'dir /var/lib/redis' 'requirepass other' 'sentinel monitor mymaster ${machineAddress(1)} 6379 2' \\
    'sentinel auth-pass mymaster secret' >/etc/redis/sentinel.conf
  systemctl start redis-sentinel
  timeout 90 sh -c 'until redis-cli -p 26379 -a other info | grep -q slaves=2,sentinels=3; do sleep 1; done'`;

afterEach(() => resetMachines());

/** Without Sentinel, the third node uses a name for the primary that the worker cannot resolve. */
async function installAndInit(name: string, directory: string, hasSentinel = true): Promise<ClusterSpec> {
  await onAll(
    (n) => `
    echo 'deb [trusted=yes] file:/srv/repo/redis ./' >/etc/apt/sources.list
    apt-get update; apt-get install -y /srv/repo/redis/redis-*_7.0.deb </dev/null
    systemctl stop redis-server redis-sentinel
    printf '%s\\n' 'bind *' 'requirepass secret' 'masterauth secret' 'min-replicas-to-write 1' 'repl-diskless-sync-delay 0' \\
      '${n === 1 ? '' : `replicaof ${n === 2 || hasSentinel ? machineAddress(1) : 'first.invalid'} 6379`}' >>/etc/redis/redis.conf
    echo '${machineAddress(1)} first.invalid' >>/etc/hosts
    systemctl start redis-server
    timeout 90 sh -c 'until redis-cli -a secret info | grep -qE "slave1:.*online|link_status:up"; do sleep 1; done'
    ${hasSentinel ? startSentinel : 'dpkg --purge redis-sentinel'}`,
  );
  await mkdir(directory);
  const config = join(directory, 'ssh_config');
  await writeFile(
    config,
    (await readFile(sshConfig(), 'utf8')).replace('/dev/null', join(directory, 'known_hosts')),
  );
  const file = join(directory, 'cluster.yaml');
  const env = {
    ROLLGATE_TASK_QUEUE: name,
    XDG_CONFIG_HOME: directory,
    REDIS_PASSWORD: 'secret',
    SENTINEL_PASSWORD: 'other',
  };
  const worker = spawnCli(['worker', '--artifacts', join(directory, 'artifacts')], env);
  const flags = [
    `--name=${name}`,
    `--to=${to}`,
    `--file=${file}`,
    `--ssh-config=${config}`,
    '--admin-user=root',
    '--accept-host-keys',
    '--yes',
  ];
  const { code, stdout, stderr } = await spawnCli(['init', `redis://${machineAddress(2)}`, ...flags], env)
    .ended;
  worker.child.kill();
  await worker.ended;
  expect(code, stderr + stdout).toBe(0);
  return ClusterSpec.parse({ name, ...(parse(await readFile(file, 'utf8')) as { spec: object }).spec });
}

it("rolls back and upgrades Debian's Redis packages, with a Sentinel on every host", async () => {
  await runOn(
    {
      make: async ({ name, directory }) => ({
        directory,
        cluster: await installAndInit(name, directory),
        destroy: () => Promise.resolve(),
      }),
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: valkeyUpgrade(cluster, {
            to,
            probe: { writers: 2, interval: '100ms' },
            approvals: { before: ['switchover'] },
          }),
        }),
    },
    {
      async during(run) {
        await run.until('the replicas are upgraded', (s) => awaitedApproval(s) !== undefined);
        await run.handle.rollback({ by: 'the test' });
        const first = await run.until('the rollback has ended', isOver);
        expect(outcomeOf(first), runLog(first)).toBe('rolled-back');
        await run.handle.result();
        await run.startAgain();
        const second = await run.until(
          'the replicas are upgraded again',
          (s) => awaitedApproval(s) !== undefined,
        );
        await run.handle.approve({
          by: 'the test',
          step: awaitedApproval(second)?.step ?? '',
          planHash: second.plan?.hash ?? '',
        });
      },
      async after(_, { state }) {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
        for (const info of await onAll(() => 'redis-cli -p 26379 -a other info'))
          expect(info).toContain(`redis_version:${to}`);
      },
    },
  );
});

it('upgrades a replica whose name for the primary resolves only on its own host', async () => {
  await runOn(
    {
      make: async ({ name, directory }) => ({
        directory,
        cluster: await installAndInit(name, directory, false),
        destroy: () => Promise.resolve(),
      }),
      start: (client, cluster) => client.start({ cluster, upgrade: valkeyUpgrade(cluster, { to }) }),
    },
    {
      async after(_, { state }) {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
        expect(await onMachine(3, 'redis-cli -a secret info')).not.toContain('first.invalid');
      },
    },
  );
});
