import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { outcomeOf, awaitedApproval, type RunState } from '../../core/index.js';
import { InPlaceUpgradeSpec } from '../../core/kinds/in-place-upgrade/spec.js';
import { createSampleCluster } from '../../lab/postgres/cluster.js';
import { dataOf, newDisk } from '../../lab/postgres/storage.js';
import { prepareRelease } from '../../lab/released.js';
import { inspectNodes } from '../../lab/scenario/leftovers.js';
import { runMigrationScenario } from '../../lab/scenario/migration.js';
import {
  runOn,
  runScenario,
  type Sample,
  type Scenario,
  type ScenarioContext,
} from '../../lab/scenario/run.js';
import { earlierReleases, ofRelease, type Release, releasedVersions } from '../releases/release.js';
import { createUserProject } from '../releases/user-project.js';

/**
 * The points at which the released worker is killed. After the run, the example client of the release named
 * in `program` requests the same upgrade and must find it complete.
 */
const momentsOf = (release: Release): Record<string, Scenario & { readonly program: Release }> => ({
  'after the first replica is upgraded': {
    program: '7a41f3c',
    during: async ({ until, worker, client }) => {
      await until('one replica is replaced', (s) => s.nodes.some((n) => n.status === 'complete'));
      worker.kill();
      // Temporal still lists the released worker.
      expect(await client.diagnose()).toContainEqual(
        expect.objectContaining({ ok: false, observed: expect.stringContaining(releasedVersions[release]) }),
      );
    },
  },
  'while it waits for approval, which takes the plan hash of the release': {
    program: '7f9897c1',
    upgrade: { approvals: { before: ['switchover'] } },
    during: (context) => approve(context, 'switchover/default', 'switchover/default'),
  },
  'between fence and promotion': {
    program: '4537821',
    faults: [{ activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' }],
  },
});

/** CI tests only this takeover from the latest release. `test:full` has the others. */
const isMainPath = (release: Release, moment: string): boolean =>
  release === earlierReleases.at(-1) && moment === 'between fence and promotion';

/** Registers tests in which the current worker finishes a run that a worker of `release` started. */
export function testTakeoverFrom(release: Release, tier: 'ci' | 'full'): void {
  const isInTier = ([name]: [string, unknown]): boolean => isMainPath(release, name) === (tier === 'ci');
  it.each(Object.entries(momentsOf(release)).filter(isInTier))('%s', async (_, moment) => {
    const { state, fired } = await runScenario({
      ...moment,
      firstBuild: await prepareRelease(release, console.error),
      after: async ({ sample, worker }, { state: { run } }) => {
        expect(worker.pids).toHaveLength(2);
        const nodes = await inspectNodes(sample);
        expect(nodes.map((n) => n.version)).toEqual(['17.10', '17.10', '17.10']);
        expect(nodes.flatMap((n) => [...n.ours, ...n.idleSlots])).toEqual([]);
        expect(nodes.filter((n) => n.primary)).toHaveLength(1);
        expect(await runProgram(moment.program, sample.directory, run.cluster)).toEqual({
          outcome: 'completed',
        });
      },
    });
    expect(fired).toHaveLength(moment.faults?.length ?? 0);
    expectCompleted(state);
  });
}

/** Registers tests in which the current worker takes over a major upgrade that waits for the approval of a step. */
export function testMajorTakeoverFrom(release: Release, takeoverStep: 'cutover' | 'accept'): void {
  const probe = { writers: 2, interval: '100ms' };
  const during = async (context: ScenarioContext<Sample>): Promise<void> => {
    for (const step of ['cutover', 'accept']) await approve(context, step, takeoverStep);
  };

  it(`an in-place upgrade with an inventory, before the step ${takeoverStep}`, async () => {
    const fields = { name: 'u', method: 'pg-upgrade', to: '18', cutover: { maxWritePause: '10m' }, probe };
    await runOn(
      {
        make: (where) => createSampleCluster({ ...where, version: '17.10', artifacts: ['18.4'] }),
        start: (client, cluster) =>
          client.startInPlaceUpgrade({
            cluster,
            inPlace: InPlaceUpgradeSpec.parse({ ...fields, cluster: cluster.name }),
          }),
      },
      {
        firstBuild: await prepareRelease(release, console.error),
        inventory: true,
        async before(sample) {
          // This lets the server's user create directories next to its data directory.
          await newDisk(sample);
          return sample.cluster;
        },
        during,
        async after({ sample }, { state }) {
          expectCompleted(state);
          const nodes = await inspectNodes(sample);
          expect(nodes.map((n) => n.version)).toEqual(['18.4', '18.4', '18.4']);
          expect(nodes.flatMap((n) => [...n.ours, ...n.idleSlots])).toEqual([]);
          expect(nodes.filter((n) => n.primary)).toHaveLength(1);
          expect(nodes.filter(({ id }) => existsSync(`${dataOf(sample, id)}.rollgate-fenced`))).toEqual([]);
        },
      },
    );
  });

  it(`a blue/green upgrade, before the step ${takeoverStep}`, async () => {
    const { state } = await runMigrationScenario({
      firstBuild: await prepareRelease(release, console.error),
      rows: 200,
      sample: { nodes: 1, destinationNodes: 1 },
      migration: { cutover: { maxWritePause: '30s' }, observe: { for: '0ms' }, probe },
      during,
    });
    expectCompleted(state);
  });
}

/** Approves a step. At `takeoverStep`, the current worker first replaces the released one. */
async function approve(
  { until, worker, handle }: ScenarioContext<Sample>,
  step: string,
  takeoverStep: string,
): Promise<void> {
  const { plan } = await until(`${step} needs approval`, (s) => awaitedApproval(s)?.step === step);
  if (step === takeoverStep) {
    worker.kill();
    await expect.poll(() => worker.pids).toHaveLength(2);
    await until('the new worker responds', () => true);
  }
  expect(await handle.approve({ step, planHash: plan?.hash })).toMatchObject({ accepted: true });
}

function expectCompleted(state: RunState): void {
  expect(outcomeOf(state)).toBe('completed');
  expect(state).toMatchObject({ writes: { lost: 0 }, leftUndone: [] });
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
}

/**
 * Runs the example client from a release's README with that release's upgrade file, and returns its output.
 */
async function runProgram(release: Release, sample: string, cluster: string): Promise<unknown> {
  const project = createUserProject();
  try {
    const upgrade = readFileSync(ofRelease(release, 'examples/postgres/upgrade.yaml'), 'utf8');
    project.copy(join(sample, 'cluster.yaml'));
    writeFileSync(
      join(project.directory, 'upgrade.yaml'),
      upgrade.replace('cluster: orders', `cluster: ${cluster}`),
    );
    expect(await project.compile(project.copy(ofRelease(release, 'program.mts')))).toBe('');
    const { code, stdout, stderr } = await project.run('program.mjs', { QUEUE: `scenario-${cluster}` });
    expect(code, stderr).toBe(0);
    return JSON.parse(stdout);
  } finally {
    project.remove();
  }
}
