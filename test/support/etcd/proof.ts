import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { expect } from 'vitest';
import { valueOf, type NodeId, type Outcome, type RunState } from '../../../core/index.js';
import { inspectMembers } from '../../../lab/etcd/inspect.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import type { ScenarioContext, ScenarioResult } from '../../../lab/scenario/run.js';
import { readJournal } from '../../../adapters/hosts/local/journal.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';

/* Assertions and approval helpers for runs on a sample etcd cluster. */

/**
 * Expects the outcome, a linearizable history without lost writes, and no remaining overrides or undo
 * actions.
 */
export function expectProof(state: RunState, outcome: Outcome): void {
  expect(outcomeOf(state), currentFailure(state)?.message).toBe(outcome);
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
  expect(state.writes).toMatchObject({ lost: 0, lostKeys: [], linearizability: { verdict: 'linearizable' } });
  expect(state).toMatchObject({ borrowed: [], leftUndone: [], compensations: [] });
}

/** Expects one leader, only started voters on this version and feature level, and no leftover test keys. */
export async function expectMembers(
  sample: EtcdSampleCluster,
  version: string,
  level: string,
): Promise<void> {
  const facts = await inspectMembers(sample);
  for (const fact of facts) {
    expect(fact).toMatchObject({
      kind: 'answering',
      version,
      clusterVersion: `${level}.0`,
      isLearner: false,
      learners: 0,
      unstarted: 0,
      alarms: [],
      scratchKeys: 0,
      members: facts.length,
    });
    if (fact.kind === 'answering') expect(valueOf(fact.downgrade)).toBe(false);
  }
  expect(facts.filter((f) => f.kind === 'answering' && f.isLeader)).toHaveLength(1);
}

/** Returns how often the run started each node. */
export const startCounts = ({ journals }: Pick<ScenarioResult, 'journals'>): Record<NodeId, number> =>
  Object.fromEntries(
    Object.entries(journals).map(([node, lines]) => [node, lines.filter((l) => l.action === 'start').length]),
  );

/** Returns the host actions that the current run has performed so far. */
export async function readHostActions({
  cluster,
  handle,
}: ScenarioContext<EtcdSampleCluster>): Promise<readonly string[]> {
  const nodes = cluster.nodes.map(async (node) => {
    const lines = await readJournal(layoutOf(node));
    return lines.filter((l) => l.runId === handle.runId).map((l) => `${l.at} ${node.id} ${l.action}`);
  });
  return (await Promise.all(nodes)).flat().sort();
}

/**
 * Approves each step until the run ends, is blocked, or waits at a step for which `stop` is true.
 * @returns that step, or `undefined` if no approval is pending
 */
export async function approveUntil(
  { until, handle }: ScenarioContext<EtcdSampleCluster>,
  stop: (step: string) => boolean = () => false,
): Promise<string | undefined> {
  for (;;) {
    const state = await until(
      'it waits for an approval, or is over',
      (s) => awaitedApproval(s) !== undefined || s.status.kind === 'ended' || s.status.kind === 'blocked',
    );
    const waiting = awaitedApproval(state);
    if (!waiting || stop(waiting.step)) return waiting?.step;
    await handle.approve({ by: 'the test', step: waiting.step, planHash: state.plan?.hash });
  }
}

export const everyReplacement = ['replace/etcd-1', 'replace/etcd-2', 'replace/etcd-3'];

export const nodeOf = (step: string | undefined): NodeId => step?.split('/')[1] ?? '';
