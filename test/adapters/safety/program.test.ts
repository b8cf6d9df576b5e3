import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createShelfCluster } from '../../../lab/shelf/cluster.js';
import { adapterWith } from '../../support/adapter-with.js';
import { inspectRules } from '../../support/safety/inspect.js';

it("compares an adapter's facts, and lists them as not verified if it has none", async () => {
  const sample = await createShelfCluster();
  onTestFinished(() => sample.destroy());
  const { risks, safety } = await inspectRules(sample.cluster);
  expect([risks, safety.comparesNodes]).toEqual([[], false]);
  expect(safety.unverified.join()).toContain('"facts"');

  const cluster = await adapterWith(
    sample,
    `case $verb in
       describe) honest "$@" | sed 's/"observe"/"facts", &/'; exit ;;
       facts) exec cat "${sample.directory}/$ROLLGATE_NODE.json" ;;
     esac`,
  );
  for (const [i, { id }] of cluster.nodes.entries()) {
    const facts = {
      'setting/port': { value: id, treatment: 'per-node' },
      'setting/new-default': { value: id, default: true },
      'setting/edited': { value: '1', next: '2', edited: true },
      'setting/unsaved': { value: '1', next: null },
      'user/app': { value: `hunter${i}` },
    };
    const health = { 'backups succeed': true, 'nothing is evicted': i > 0 || 'one eviction' };
    await writeFile(
      join(sample.directory, `${id}.json`),
      JSON.stringify({ version: `1.${i}.0`, facts, health }),
    );
  }
  const result = await inspectRules(cluster);
  expect(result).toMatchObject({
    risks: ['setting/unsaved', 'user/app'],
    safety: { working: ['backups succeed'] },
  });
  expect(JSON.stringify(result)).not.toContain('hunter');
});
