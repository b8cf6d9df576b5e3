import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type ClusterSpec, type EffectContext, type PortName, nodeSpec } from '../../../../core/index.js';
import type { EtcdVersion } from '../../../../lab/etcd/binaries.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { createEtcdClient } from '../../../../adapters/systems/etcd/client.js';
import { createFormation } from '../../../../adapters/systems/etcd/formation/formation.js';
import { launch } from '../../../../adapters/systems/etcd/launch.js';
import { createMembership } from '../../../../adapters/systems/etcd/membership/membership.js';
import { overrideHost } from '../../../support/hosts/overrides.js';

const secrets = {
  resolve: () => Promise.reject(new Error('no secrets here')),
  redact: (text: string) => text,
};
const host = createLocalHost();
const client = createEtcdClient(secrets);
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'run-1',
};
const seed = 'etcd-1';
const token = 'formation-test';

async function digest(directory: string): Promise<string> {
  const hash = createHash('sha256');
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const paths = entries.filter((e) => e.isFile()).map((e) => join(e.parentPath, e.name));
  for (const path of paths.sort()) hash.update(path.slice(directory.length)).update(await readFile(path));
  return hash.digest('hex');
}

/** Registers the cluster formation tests, which apply to every supported etcd version. */
export function formationCases(version: EtcdVersion): void {
  afterAll(() => client.close());

  describe(`R-FORM: a standalone etcd ${version} becomes the seed of a cluster`, () => {
    let sample: EtcdSampleCluster;
    let cluster: ClusterSpec;
    let dataDir: string;
    const formation = createFormation({ client, host });
    /** Lists the seed's scratch directories. An interrupted step may leave only those that a retry reuses. */
    const scratch = async () =>
      (await readdir(layoutOf(nodeSpec(cluster, seed)).record))
        .filter((name) => name.startsWith('scratch-'))
        .sort();
    const dying = (path: `${PortName}.${string}`, when: (count: number) => boolean, after = false) => {
      let count = 0;
      const [port, method] = path.split('.') as [PortName, string];
      const broken = overrideHost(host, (real) => ({
        [port]: {
          [method]: async (...args: unknown[]) => {
            const dies = when(++count);
            if (dies && !after) throw new Error('the worker died');
            const result = await Reflect.get(real[port], method)(...args);
            if (dies) throw new Error('the worker died');
            return result;
          },
        },
      }));
      return createFormation({ client, host: broken });
    };
    const seeded = async () => {
      const snapshot = await formation.snapshot(cluster, seed, version, ctx);
      await formation.restore(cluster, seed, { version, snapshot, token }, ctx);
      return snapshot;
    };

    beforeEach(async () => {
      sample = await createEtcdSampleCluster({ version, standalone: true });
      cluster = sample.cluster;
      dataDir = layoutOf(nodeSpec(cluster, seed)).dataDir;
      for (let i = 0; i < 50; i++) await sample.put(seed, `key-${i % 40}`, `value ${i}`);
    });
    afterEach(() => sample.destroy());

    it('inspects a running standalone node but does not snapshot it', async () => {
      expect(await formation.inspect(cluster, seed, ctx)).toMatchObject({
        mode: 'standalone',
        running: { value: true },
        series: { value: version.slice(0, 3) },
        members: { value: [seed] },
        coherent: { value: true },
        content: { value: 'revision 51, 40 keys' },
      });
      await expect(formation.snapshot(cluster, seed, version, ctx)).rejects.toMatchObject({
        code: 'SYSTEM_REFUSED',
      });
      // Without a PID file, the running node is still detected because it responds.
      const { pid, record } = layoutOf(nodeSpec(cluster, seed));
      await rename(pid, join(record, 'pid.away'));
      await expect(formation.snapshot(cluster, seed, version, ctx)).rejects.toThrow(/still responding/);
      await rename(join(record, 'pid.away'), pid);
    });

    it('reports a running node whose database file has an unknown format', async () => {
      const database = join(dataDir, 'member/snap/db');
      // The server keeps using the file that it has opened.
      await rename(database, `${database}.open`);
      await writeFile(database, Buffer.alloc(65_536, 1));
      expect((await formation.inspect(cluster, seed, ctx)).coherent.kind).toBe('unknown');
    });

    it('reads a killed node, including writes only in its WAL, without modifying it', async () => {
      // etcd commits its database file every 100 ms, so the last writes before the kill are only in the WAL.
      for (let i = 0; i < 20; i++) await sample.put(seed, `late-${i}`, 'x');
      await sample.kill(seed);
      const before = await digest(dataDir);
      const view = await formation.inspect(cluster, seed, ctx);
      expect(view).toMatchObject({
        running: { value: false },
        series: { value: version.slice(0, 3) },
        members: { value: [seed] },
        coherent: { value: true },
        content: { value: 'revision 71, 60 keys' },
      });
      expect(await scratch()).toEqual([]);

      const snapshot = await formation.snapshot(cluster, seed, version, ctx);
      expect(snapshot).toMatchObject({ content: 'revision 71, 60 keys' });
      expect(await formation.snapshot(cluster, seed, version, ctx)).toEqual(snapshot);
      expect(await digest(dataDir)).toBe(before);
      expect(await scratch()).toEqual(['scratch-formation']);
    });

    it('restores, verifies, installs and grows the seed, and keeps the standalone data', async () => {
      await sample.stop([seed]);
      const before = await digest(dataDir);
      const snapshot = await seeded();
      const verified = await formation.verify(cluster, seed, { version, snapshot }, ctx);
      expect(verified).toMatchObject({ verdict: 'pass' });
      expect(verified.observed).toMatch(/key count.*: 40$/);
      expect(await digest(dataDir)).toBe(before);

      const { kept } = await formation.finalize(cluster, seed, version, ctx);
      expect(await formation.finalize(cluster, seed, version, { ...ctx, runId: 'run-2' })).toEqual({ kept });
      expect(kept).toBe(`${dataDir}.standalone-run-1`);
      expect(await digest(kept)).toBe(before);
      // After finalization, discarding leaves the seed in place.
      await formation.discard(cluster, seed, ctx);
      await host(nodeSpec(cluster, seed)).lifecycle.start(launch(cluster, seed), ctx);
      await expect.poll(() => sample.get(seed, 'key-9').catch(() => undefined)).toBe('value 49');

      const second = nodeSpec(cluster, 'etcd-2');
      const artifact = cluster.artifacts[version];
      if (artifact === undefined) throw new Error('no artifact');
      const membership = createMembership({ client, host });
      await host(second).software.install(version, artifact, launch(cluster, 'etcd-2'), ctx);
      await membership.addLearner(cluster, 'etcd-2', ctx);
      await membership.startMember(cluster, 'etcd-2', ctx);
      await expect
        .poll(async () => (await membership.members(cluster, ctx)).map((m) => m.started), { timeout: 15_000 })
        .toEqual([true, true]);
      await membership.promoteLearner(cluster, 'etcd-2', ctx);
      expect(await sample.get('etcd-2', 'key-9')).toBe('value 49');

      // The node now has a peer. Inspection must not start a copy, which would impersonate it to that peer.
      await sample.stop([seed]);
      const view = await formation.inspect(cluster, seed, ctx);
      expect(view.members).toMatchObject({ kind: 'known' });
      expect(view.members.kind === 'known' && [...view.members.value].sort()).toEqual(['etcd-1', 'etcd-2']);
      expect(view.coherent).toMatchObject({
        kind: 'unknown',
        reason: expect.stringContaining('2 members') as string,
      });
    });

    it('fails verification if the seed differs from the snapshot', async () => {
      await sample.stop([seed]);
      const snapshot = await seeded();
      const other = { ...snapshot, hash: snapshot.hash.replace(/hash \d+/, 'hash 1') };
      expect(await formation.verify(cluster, seed, { version, snapshot: other }, ctx)).toMatchObject({
        verdict: 'hold',
      });
      const db = join(
        layoutOf(host(nodeSpec(cluster, seed)).scratch.node('formation-seed')).dataDir,
        'member/snap/db',
      );
      await writeFile(db, 'not a database');
      expect(await formation.verify(cluster, seed, { version, snapshot }, ctx)).toMatchObject({
        verdict: 'unknown',
      });
    });

    it('R-SAGA-1: produces the same seed after an interruption at any host operation', async () => {
      await sample.stop([seed]);
      const before = await digest(dataDir);
      for (const method of [
        'copies.copyTo',
        'lifecycle.start',
        'data.create',
        'copies.removeScratch',
      ] as const) {
        for (const after of [false, true]) {
          const dead = dying(method, (n) => n === 1, after);
          await expect(dead.snapshot(cluster, seed, version, ctx)).rejects.toThrow('the worker died');
        }
      }
      const snapshot = await formation.snapshot(cluster, seed, version, ctx);
      const options = { version, snapshot, token };
      for (const after of [false, true]) {
        const dead = dying('exec.run', (n) => n === 1, after);
        await expect(dead.restore(cluster, seed, options, ctx)).rejects.toThrow('the worker died');
      }
      await formation.restore(cluster, seed, options, ctx);
      await formation.restore(cluster, seed, options, ctx);
      await expect(
        dying('lifecycle.start', () => true, true).verify(cluster, seed, options, ctx),
      ).resolves.toMatchObject({
        verdict: 'unknown',
      });
      expect(await formation.verify(cluster, seed, options, ctx)).toMatchObject({ verdict: 'pass' });
      expect(await digest(dataDir)).toBe(before);
      expect(await scratch()).toEqual(['scratch-formation', 'scratch-formation-seed']);
    });

    it('another run can finish or roll back an interrupted finalization', async () => {
      await sample.stop([seed]);
      const before = await digest(dataDir);
      for (const [method, after] of [
        ['data.moveAside', false],
        ['data.moveAside', true],
        ['copies.moveTo', false],
      ] as const) {
        await seeded();
        const dead = dying(method, () => true, after);
        await expect(dead.finalize(cluster, seed, version, ctx)).rejects.toThrow('the worker died');
        await formation.discard(cluster, seed, { ...ctx, runId: 'run-2' });
        expect(await digest(dataDir)).toBe(before);
        expect(await scratch()).toEqual([]);
      }
      await seeded();
      const dead = dying('copies.moveTo', () => true, true);
      await expect(dead.finalize(cluster, seed, version, ctx)).rejects.toThrow('the worker died');
      const { kept } = await formation.finalize(cluster, seed, version, { ...ctx, runId: 'run-3' });
      expect(kept).toBe(`${dataDir}.standalone-run-1`);
      expect(existsSync(kept)).toBe(true);
      await host(nodeSpec(cluster, seed)).lifecycle.start(launch(cluster, seed), ctx);
      await expect.poll(() => sample.get(seed, 'key-9').catch(() => undefined)).toBe('value 49');
    });

    it('does not finalize if the standalone data changed after the snapshot', async () => {
      await sample.stop([seed]);
      const snapshot = await seeded();
      await sample.start(seed);
      await expect.poll(() => sample.put(seed, 'new', 'x').catch(() => 0), { timeout: 10_000 }).toBe(52);
      await sample.stop([seed]);
      await expect(formation.finalize(cluster, seed, version, ctx)).rejects.toThrow(
        /changed after the snapshot/,
      );
      const again = await formation.snapshot(cluster, seed, version, ctx);
      expect(again.content).toBe('revision 52, 41 keys');
      expect(again.sha256).not.toBe(snapshot.sha256);
      await formation.restore(cluster, seed, { version, snapshot: again, token }, ctx);
      expect(await formation.verify(cluster, seed, { version, snapshot: again }, ctx)).toMatchObject({
        verdict: 'pass',
      });
      await formation.finalize(cluster, seed, version, ctx);
    });
  });
}
