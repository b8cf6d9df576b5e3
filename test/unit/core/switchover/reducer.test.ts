import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import { reduceSwitchover, startSwitchover } from '../../../../core/switchover/reducer.js';
import type {
  Attempt,
  CommandResult,
  Observation,
  SwitchoverCommand,
  SwitchoverOutcome,
  SwitchoverProgress,
} from '../../../../core/switchover/state.js';
import { createRandom, type Random } from '../random.js';
import { ClusterModel } from './cluster-model.js';

const seeds = 2000;
const attemptTimeoutMs = 30_000;
/** An upper bound for the time between two observations. */
const maxRoundMs = 1500;
const forbiddenForBackups = [
  'prepare',
  'fence',
  'handover',
  'abandon',
  'revive',
  'resume',
  'restrain',
  'recover',
];

interface Simulation {
  readonly random: Random;
  readonly cluster: ClusterModel;
  readonly commandCounts: Record<SwitchoverCommand['kind'], number>;
}

/** Runs one attempt. There is no outcome if the worker crashes. */
function runAttempt(
  { random, cluster, commandCounts }: Simulation,
  attempt: Attempt,
  heartbeat?: SwitchoverProgress,
): { outcome?: SwitchoverOutcome; heartbeat?: SwitchoverProgress } {
  const startedAt = cluster.now;
  let hasFenced = false;
  let writableAt = startedAt;
  let hasFailed = (heartbeat?.refused ?? attempt.refused) !== undefined;
  let transition = startSwitchover(attempt, heartbeat);
  for (;;) {
    const { state, command, progress } = transition;
    commandCounts[command.kind]++;
    // Temporal throttles heartbeats, so the next attempt may receive an old one.
    if (progress && random.chance(0.8)) heartbeat = progress;
    if (state.failback) assert.deepEqual(state.failback.candidates, ['a'], 'reversed a failback');
    hasFailed ||= progress?.refused !== undefined;
    assert(cluster.now - startedAt < attempt.timeoutMs, 'the attempt did not finish in time');
    assert(
      !(attempt.isBackupWorker && forbiddenForBackups.includes(command.kind)),
      'a backup worker exceeded its role',
    );
    if (command.kind === 'finish') return { outcome: command.outcome };
    if (command.kind === 'fence' && !state.failback)
      assert(!hasFenced && !hasFailed, 'restarted a failed switchover');

    cluster.now += command.kind === 'sleep' ? command.ms : random.pick([2, 20, 200]);
    const result = execute(cluster, command);
    if (cluster.writable.length > 0) writableAt = cluster.now;
    if (state.failback)
      assert(
        cluster.now - writableAt < (attempt.move?.timeoutMs ?? 0) + maxRoundMs,
        'a failback blocked writes past its deadline',
      );
    hasFenced ||= result.kind === 'completed' && result.fence !== undefined;
    if (cluster.injectsFault(0.1)) return { heartbeat };
    transition = reduceSwitchover(Object.freeze(state), { ...result, now: cluster.now - startedAt });
  }
}

function execute(
  cluster: ClusterModel,
  command: Exclude<SwitchoverCommand, { kind: 'finish' }>,
): Observation | CommandResult {
  if (command.kind === 'sleep') return { kind: 'completed' };
  if (command.kind !== 'observe') return cluster.execute(command);
  return {
    kind: 'observed',
    nodes: cluster.observe(),
    clientsPaused: cluster.routedTo === undefined,
    clientsOnPrimary: cluster.routedTo === cluster.writable[0],
    usesHandover: cluster.usesHandover,
  };
}

/** Retries crashed attempts as Temporal does, and repeats blocked calls as the workflow does. */
function runToCompletion(simulation: Simulation): SwitchoverOutcome {
  const { random, cluster } = simulation;
  const candidates = cluster.nodes.slice(1, random.pick([2, 4])).map((n) => n.id);
  let call: Attempt = {
    runId: 'run',
    move: { from: 'a', candidates, epoch: 1, timeoutMs: random.pick([1500, 6000, 20_000]) },
    stopMs: 1000,
    startMs: 5000,
    pollMs: 20,
    timeoutMs: attemptTimeoutMs,
    earlierAttemptsMs: 0,
    isBackupWorker: false,
    canPauseClients: true,
  };
  let calledAt = 0;
  let previous: SwitchoverProgress | undefined;
  while (cluster.now < cluster.faultsEndAt + attemptTimeoutMs) {
    const attempt = { ...call, earlierAttemptsMs: cluster.now - calledAt };
    const { outcome, heartbeat } = runAttempt(simulation, attempt, previous);
    previous = heartbeat;
    if (outcome) {
      if (outcome.waiting === undefined) return outcome;
      call = { ...call, reported: outcome.waiting, refused: call.refused ?? outcome.refused };
      calledAt = cluster.now;
    } else if (random.chance(0.5)) runAttempt(simulation, { ...attempt, isBackupWorker: true });
  }
  return assert.fail('the group did not recover after the faults stopped');
}

describe('the switchover reducer', () => {
  it('keeps at most one writable node, loses no writes, and ends with a primary despite random faults', () => {
    const commandCounts = {
      observe: 0,
      sleep: 0,
      prepare: 0,
      fence: 0,
      handover: 0,
      promote: 0,
      abandon: 0,
      revive: 0,
      resume: 0,
      restrain: 0,
      rejoin: 0,
      recover: 0,
      release: 0,
      'clean-up': 0,
      finish: 0,
    };
    const results = new Set<string>();
    for (let seed = 1; seed <= seeds; seed++) {
      const random = createRandom(seed);
      const cluster = new ClusterModel(random);
      try {
        const { primary, refused } = runToCompletion({ random, cluster, commandCounts });
        assert.deepEqual(cluster.writable, [primary], 'the reported primary is not the writable node');
        assert.equal(cluster.routedTo, primary, 'clients are not routed to the primary');
        assert.equal(refused !== undefined, primary === 'a', 'the outcome is reported incorrectly');
        results.add(refused?.code ?? 'switched');
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
      }
    }
    // The properties mean little unless the generator reaches every command and the main outcomes.
    expect(Object.entries(commandCounts).filter(([, count]) => count < 10)).toEqual([]);
    expect([...results]).toEqual(
      expect.arrayContaining([
        'switched',
        'CANDIDATE_BEHIND',
        'CLIENTS_NOT_HELD',
        'PROMOTION_UNVERIFIED',
        'ROUTER_REFUSED',
        'SWITCHOVER_TIMED_OUT',
      ]),
    );
  });
});
