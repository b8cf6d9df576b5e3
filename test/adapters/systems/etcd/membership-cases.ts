import { readdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type EffectContext, type HostLookup, nodeSpec } from '../../../../core/index.js';
import type { EtcdVersion } from '../../../../lab/etcd/binaries.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { createEtcdClient, type EtcdClient } from '../../../../adapters/systems/etcd/client.js';
import { createFormation } from '../../../../adapters/systems/etcd/formation/formation.js';
import { launch } from '../../../../adapters/systems/etcd/launch.js';
import { createMembership } from '../../../../adapters/systems/etcd/membership/membership.js';
import { noSecrets } from './fixture.js';
import { flapping } from './flapping.js';

const options = { timeoutMs: 20_000, pollMs: 50 };
const host = createLocalHost();
const client = createEtcdClient(noSecrets);
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'run-1',
};

/** Registers the membership tests, which apply to every supported etcd version. They run in order. */
export function membershipCases(version: EtcdVersion): void {
  afterAll(() => client.close());

  describe(`R-FORM-4: membership changes in etcd ${version}`, () => {
    let sample: EtcdSampleCluster;
    const membershipOver = (by: EtcdClient, at: HostLookup = host) =>
      createMembership({ client: by, host: at });
    const membership = membershipOver(client);
    const nodes = async () => (await membership.members(sample.cluster, ctx)).map((m) => m.node).sort();
    const entry = async (node: string) =>
      (await membership.members(sample.cluster, ctx)).find((m) => m.node === node);
    const spec = (node: string) => nodeSpec(sample.cluster, node);
    const statusOf = (node: string) => host(spec(node)).lifecycle.status(launch(sample.cluster, node), ctx);
    const started = (node: string) =>
      expect.poll(async () => (await entry(node))?.started, { timeout: 20_000 }).toBe(true);
    const install = async (node: string) => {
      const artifact = sample.cluster.artifacts[version];
      if (!artifact) throw new Error('no artifact');
      await host(spec(node)).software.install(version, artifact, launch(sample.cluster, node), ctx);
    };

    beforeAll(async () => {
      sample = await createEtcdSampleCluster({ version, spares: ['etcd-4', 'etcd-5'] });
      await sample.put('etcd-1', 'key', 'value');
      for (const node of ['etcd-4', 'etcd-5']) await install(node);
    });
    afterAll(() => sample.destroy());

    it('does not start or promote a node that is not in the member list', async () => {
      await expect(membership.startMember(sample.cluster, 'etcd-4', ctx)).rejects.toMatchObject({
        code: 'SYSTEM_REFUSED',
      });
      await expect(membership.promoteLearner(sample.cluster, 'etcd-4', ctx)).rejects.toMatchObject({
        code: 'SYSTEM_REFUSED',
      });
    });

    it('adds a learner once despite temporary rejections and lost responses', async () => {
      const add = /member\/add/;
      const unsent = flapping(client, add, false, 1);
      await membershipOver(unsent).addLearner(sample.cluster, 'etcd-4', ctx);
      expect(unsent.asked()).toBe(1);
      await membership.addLearner(sample.cluster, 'etcd-4', ctx);
      expect(await entry('etcd-4')).toMatchObject({ role: 'learner', started: false });

      await membership.removeMember(sample.cluster, 'etcd-4', options, ctx);
      const unanswered = flapping(client, add, true, 1);
      await membershipOver(unanswered).addLearner(sample.cluster, 'etcd-4', ctx);
      expect(unanswered.asked()).toBe(1);
      expect(await nodes()).toEqual(['etcd-1', 'etcd-2', 'etcd-3', 'etcd-4']);
    });

    it("rejects a second learner with etcd's error message", async () => {
      await expect(membership.addLearner(sample.cluster, 'etcd-5', ctx)).rejects.toMatchObject({
        code: 'SYSTEM_REFUSED',
        message: expect.stringContaining('too many learner members') as string,
      });
    });

    it('moves existing data aside before a member joins, but not on retry', async () => {
      const { dataDir } = layoutOf(spec('etcd-4'));
      await host(spec('etcd-4')).data.create(ctx);
      await writeFile(join(dataDir, 'old'), 'x');
      await membership.startMember(sample.cluster, 'etcd-4', ctx);
      await started('etcd-4');
      const aside = (await readdir(dirname(dataDir))).filter((n) =>
        n.startsWith(`${basename(dataDir)}.replaced-`),
      );
      expect(aside).toHaveLength(1);
      expect(await readdir(join(dirname(dataDir), aside[0] ?? ''))).toEqual(['old']);

      const before = await statusOf('etcd-4');
      await membership.startMember(sample.cluster, 'etcd-4', ctx);
      expect(await statusOf('etcd-4')).toEqual(before);
      await sample.kill('etcd-4');
      await membership.startMember(sample.cluster, 'etcd-4', ctx);
      expect(await readdir(dirname(dataDir))).toContain(aside[0]);
      expect((await readdir(dirname(dataDir))).filter((n) => n.includes('.replaced-'))).toHaveLength(1);
    });

    it('promotes a learner once despite a lost response', async () => {
      await expect.poll(() => sample.get('etcd-4', 'key', { local: true }).catch(() => '')).toBe('value');
      const unanswered = flapping(client, /member\/promote/, true, 1);
      await membershipOver(unanswered).promoteLearner(sample.cluster, 'etcd-4', ctx);
      expect(unanswered.asked()).toBe(1);
      expect(await entry('etcd-4')).toMatchObject({ role: 'voter' });
      expect(await sample.status('etcd-4')).toMatchObject({ isLearner: false });
      expect(await readdir(layoutOf(spec('etcd-4')).dataDir)).toEqual(['member']);
      await membership.promoteLearner(sample.cluster, 'etcd-4', ctx);
    });

    it('does not remove the leader', async () => {
      const leader = await sample.leader();
      await expect(membership.removeMember(sample.cluster, leader, options, ctx)).rejects.toMatchObject({
        code: 'NOT_PRIMARY',
      });
      expect(await nodes()).toContain(leader);
    });

    it('stops no member if the configured peer address is wrong', async () => {
      const peers = sample.cluster.settings['peers'] as Record<string, string>;
      const wrong = {
        ...sample.cluster,
        settings: { ...sample.cluster.settings, peers: { ...peers, 'etcd-4': '127.0.0.1:1' } },
      };
      await expect(membership.removeMember(wrong, 'etcd-4', options, ctx)).rejects.toMatchObject({
        code: 'SYSTEM_REFUSED',
      });
      expect(await statusOf('etcd-4')).toMatchObject({ kind: 'running' });
    });

    it('R-TRUTH-3: a superseded worker cannot remove a member', async () => {
      await host(spec('etcd-2')).lock.claim({ ...ctx, token: 2000 });
      const late = membership.removeMember(sample.cluster, 'etcd-4', options, { ...ctx, token: 1000 });
      await expect(late).rejects.toMatchObject({ code: 'EFFECT_OVERTAKEN' });
      expect(await nodes()).toContain('etcd-4');
    });

    it('removes and stops a member despite a lost response', async () => {
      const unanswered = flapping(client, /member\/remove/, true, 1);
      await membershipOver(unanswered).removeMember(sample.cluster, 'etcd-4', options, ctx);
      expect(unanswered.asked()).toBe(1);
      expect(await nodes()).toEqual(['etcd-1', 'etcd-2', 'etcd-3']);
      expect(await statusOf('etcd-4')).toMatchObject({ kind: 'stopped' });
      await membership.removeMember(sample.cluster, 'etcd-4', options, ctx);
    });

    it('a removed member does not rejoin when restarted', async () => {
      await sample.start('etcd-4').catch(() => undefined);
      await expect.poll(async () => (await statusOf('etcd-4')).kind, { timeout: 10_000 }).toBe('stopped');
      expect(await nodes()).toEqual(['etcd-1', 'etcd-2', 'etcd-3']);
      expect(await sample.get('etcd-1', 'key')).toBe('value');
      // The node's member list has only the other members. Inspection must not mistake it for a standalone
      // node or start a copy of it.
      const formation = createFormation({ client, host });
      expect(await formation.inspect(sample.cluster, 'etcd-4', ctx)).toMatchObject({
        running: { value: false },
        coherent: { kind: 'unknown' },
      });
    });

    it('adds a removed node as a new member and keeps its previous data', async () => {
      await membership.addLearner(sample.cluster, 'etcd-4', ctx);
      await membership.startMember(sample.cluster, 'etcd-4', ctx);
      await started('etcd-4');
      const { dataDir } = layoutOf(spec('etcd-4'));
      expect((await readdir(dirname(dataDir))).filter((n) => n.includes('.replaced-'))).toHaveLength(2);
    });

    it('does not start an existing member on an empty directory', async () => {
      await sample.stop(['etcd-4']);
      await host(spec('etcd-4')).data.moveAside('lost', launch(sample.cluster, 'etcd-4'), ctx);
      await expect(membership.startMember(sample.cluster, 'etcd-4', ctx)).rejects.toMatchObject({
        code: 'SYSTEM_REFUSED',
        message: expect.stringContaining('is empty') as string,
      });
      await membership.removeMember(sample.cluster, 'etcd-4', options, ctx);
    });

    it('stops a member that missed its removal, and reports a stop timeout', async () => {
      await membership.addLearner(sample.cluster, 'etcd-4', ctx);
      await membership.startMember(sample.cluster, 'etcd-4', ctx);
      await started('etcd-4');
      await sample.pause('etcd-4');
      await expect(
        membership.removeMember(sample.cluster, 'etcd-4', { timeoutMs: 1500, pollMs: 50 }, ctx),
      ).rejects.toMatchObject({ code: 'HOST_STOP_TIMED_OUT' });
      expect(await nodes()).toEqual(['etcd-1', 'etcd-2', 'etcd-3']);
      await sample.resume('etcd-4');
      await membership.removeMember(sample.cluster, 'etcd-4', options, ctx);
      expect(await statusOf('etcd-4')).toMatchObject({ kind: 'stopped' });
    });

    it('requests no change without a quorum', async () => {
      await sample.stop(['etcd-2', 'etcd-3']);
      await expect(membership.addLearner(sample.cluster, 'etcd-5', ctx)).rejects.toMatchObject({
        code: 'SYSTEM_UNREACHABLE',
      });
    });
  });
}
