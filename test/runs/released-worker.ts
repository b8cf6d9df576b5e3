import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { outcomeOf, awaitedApproval } from '../../core/index.js';
import { prepareRelease } from '../../lab/released.js';
import { inspectNodes } from '../../lab/scenario/leftovers.js';
import { runScenario, type Scenario } from '../../lab/scenario/run.js';
import { fullReleases, ofRelease, type Release } from '../releases/release.js';
import { createUserProject } from '../releases/user-project.js';

/**
 * The points at which the released worker is killed. After the run, the example client of the release named
 * in `program` requests the same upgrade and must find it complete.
 */
const moments: Readonly<Record<string, Scenario & { readonly program: Release }>> = {
  'after the first replica is upgraded': {
    program: '7a41f3c',
    during: async ({ until, worker, client }) => {
      await until('one replica is replaced', (s) => s.nodes.some((n) => n.status === 'complete'));
      worker.kill();
      // Temporal still lists the released worker.
      expect(await client.diagnose()).toContainEqual(
        expect.objectContaining({ ok: false, observed: expect.stringContaining('0.1.0') }),
      );
    },
  },
  'while it waits for approval, which takes the plan hash of the release': {
    program: '7f9897c1',
    upgrade: { approvals: { before: ['switchover'] } },
    during: async ({ until, worker, handle }) => {
      const { plan } = await until('the run waits for approval', (s) => awaitedApproval(s) !== undefined);
      worker.kill();
      await until('the new worker responds', () => worker.pids.length === 2);
      const reply = await handle.approve({ step: 'switchover/default', planHash: plan?.hash });
      expect(reply.accepted).toBe(true);
    },
  },
  'between fence and promotion': {
    program: '4537821',
    faults: [{ activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' }],
  },
};

/** CI tests only this takeover from the latest release. `test:full` has the others. */
const isMainPath = (release: Release, moment: string): boolean =>
  release === fullReleases.at(-1) && moment === 'between fence and promotion';

/** Registers tests in which the current worker finishes a run that a worker of `release` started. */
export function testTakeoverFrom(release: Release, tier: 'ci' | 'full'): void {
  const isInTier = ([name]: [string, unknown]): boolean => isMainPath(release, name) === (tier === 'ci');
  it.each(Object.entries(moments).filter(isInTier))('%s', async (_, moment) => {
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
    expect(outcomeOf(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
    expect(state.writes?.acknowledged).toBeGreaterThan(0);
  });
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
