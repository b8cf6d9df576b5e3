import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ClusterSpec, EffectContext, LaunchSpec, NodeSpec } from '../../core/index.js';
import { machineName, onMachine, sshConfig } from '../../lab/machines/machine.js';
import { createMachineCluster, etc, type MachineCluster } from '../../lab/machines/postgres-cluster.js';
import { createHosts } from '../../adapters/registry/hosts.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'access',
};
const launch: LaunchSpec = {
  executable: 'bin/postgres',
  args: [],
  env: {},
  stopSignal: 'SIGINT',
  pidFile: 'postmaster.pid',
};

describe('host permissions', () => {
  let directory: string;
  let sample: MachineCluster;
  let node: NodeSpec;
  let artifacts: ClusterSpec['artifacts'];
  const host = createHosts();

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'rollgate-access-'));
    sample = await createMachineCluster({ name: 'access', directory });
    artifacts = sample.cluster.artifacts;
    const [first] = sample.cluster.nodes;
    if (!first) throw new Error('the sample has no node');
    node = first;
  });
  afterAll(async () => {
    await sample.destroy();
    await rm(directory, { recursive: true });
  });

  it('R-HOST-4: accepts the rules from host-access and reports each missing one', async () => {
    expect(await host(node).lifecycle.preflight?.(launch, artifacts, ctx)).toEqual([]);
    await onMachine(1, `sed -i.bak '/17\\.10/d; /reset-failed/d' /etc/sudoers.d/rollgate`);
    const found = await host(node).lifecycle.preflight?.(launch, artifacts, ctx);
    expect(found).toMatchObject([{ code: 'HOST_RIGHTS', node: 'n1' }]);
    expect(found?.[0]?.message).toMatch(/^rollgate lacks .*reset-failed.*postgresql-17=17\.10/);
    expect(found?.[0]?.message).not.toMatch(/--no-block/);
    await onMachine(1, 'mv /etc/sudoers.d/rollgate.bak /etc/sudoers.d/rollgate');
  });

  it('R-HOST-4: rejects a sudo rule that requires a password', async () => {
    const sudoersFile = '/etc/sudoers.d/rollgate';
    const needed = async (change: string): Promise<string | undefined> => {
      await onMachine(1, change);
      return (await host(node).lifecycle.preflight?.(launch, artifacts, ctx))?.[0]?.message;
    };
    await onMachine(1, `cp ${sudoersFile} /root/rights`);
    try {
      const older = await needed(
        `echo 'rollgate ALL=(ALL:ALL) ALL' >/etc/sudoers.d/admins; sed -i '/17\\.10/d' ${sudoersFile}`,
      );
      expect(older).toMatch(/rollgate .*password.*: env [^;]*17\.10/);
      expect(await needed(`cp /root/rights ${sudoersFile}`)).toBeUndefined();
      const later = await needed(`cp /etc/sudoers.d/admins /etc/sudoers.d/team`);
      expect(later).toMatch(/password.*\/bin\/sh.*systemctl start/);
      expect(await needed(`echo 'Defaults:rollgate !authenticate' >>/etc/sudoers.d/team`)).toBeUndefined();
      expect(await needed(`echo 'Defaults requiretty' >>/etc/sudoers.d/team`)).toMatch(/requires a terminal/);
    } finally {
      await onMachine(1, `rm -f /etc/sudoers.d/admins /etc/sudoers.d/team; cp /root/rights ${sudoersFile}`);
    }
  });

  it('R-PLAN-2: reports a host that would kill the watchdog at logout', async () => {
    const ends = async (): Promise<boolean> => {
      const found = await host(node).lifecycle.preflight?.({ ...launch, supervisor: 'active' }, {}, ctx);
      return found?.some((o) => o.code === 'HOST_ENDS_PROCESSES') === true;
    };
    expect(await ends()).toBe(false);
    const settings = '/etc/systemd/logind.conf.d/lab.conf';
    await onMachine(
      1,
      `mkdir -p $(dirname ${settings}); printf '[Login]\\nKillUserProcesses=yes\\n' > ${settings}
      systemctl restart systemd-logind`,
    );
    try {
      expect(await ends()).toBe(true);
    } finally {
      await onMachine(1, `rm ${settings}; systemctl restart systemd-logind`);
    }
  });

  it("R-PLAN-5: reports Debian's default unit if another service manages the data directory", async () => {
    const taken = { ...node, host: { ...node.host, service: { kind: 'systemd', unit: 'patroni' } } };
    const left = async (): Promise<string[]> =>
      ((await host(taken).lifecycle.preflight?.(launch, {}, ctx)) ?? [])
        .filter((o) => o.code === 'UNIT_LEFT_OVER')
        .map((o) => o.remedy);
    const command = `echo manual >${etc}/start.conf && systemctl daemon-reload`;
    expect(await left()).toEqual([expect.stringContaining(command) as unknown]);
    await onMachine(1, command);
    expect(await left()).toEqual([]);
    await onMachine(1, `echo auto >${etc}/start.conf`);
  });

  it('R-HOST-4: does not connect to a host whose SSH key has changed', async () => {
    const config = join(directory, 'ssh_config');
    const known = join(directory, 'known_hosts');
    const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIL0JmbCbUhHOMvLTWGAFtfhxQBDOgoCCEyhRSLdSbOQU';
    await writeFile(known, `${machineName(1)} ${key}\n`);
    const usual = (await readFile(sshConfig(), 'utf8'))
      .replace('StrictHostKeyChecking no', 'StrictHostKeyChecking yes')
      .replace('UserKnownHostsFile /dev/null', `UserKnownHostsFile ${known}\nHostKeyAlias ${machineName(1)}`)
      .replace(/ControlPath .*/, `ControlPath ${directory}/%C`);
    await writeFile(config, usual);
    const strict = {
      ...node,
      host: { ...node.host, machine: { kind: 'ssh', destination: `rollgate@${machineName(1)}`, config } },
    };
    const status = await host(strict).lifecycle.status(launch, ctx);
    expect(status).toMatchObject({ kind: 'unknown' });
    expect(status.kind === 'unknown' && status.reason).toMatch(/host key|HOST IDENTIFICATION/i);
    expect(await host(node).lifecycle.status(launch, ctx)).toMatchObject({ kind: 'running' });
  });
});
