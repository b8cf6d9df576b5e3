import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { allPass, evaluateGates, sameVerdicts } from '../../../core/gates/evaluate.js';
import type { GateContext, Observation } from '../../../core/gates/checks.js';
import type { Gate, GateVerdict, Verdict } from '../../../core/gates/gate.js';
import { type ClusterView, known } from '../../../core/view.js';
import { at, unread, leveledView, node, observedAt, sampleView } from './sample.js';

type GateKind = Gate['gate'];

interface Case {
  readonly why: string;
  readonly verdict: Verdict;
  readonly gate?: Partial<Gate>;
  readonly view?: Observation;
  readonly ctx?: Partial<GateContext>;
  /** Matches the verdict's `observed` text. */
  readonly says: RegExp;
}

type Cases<K extends GateKind> = {
  readonly gate: Extract<Gate, { gate: K }>;
  readonly required: RegExp;
  readonly cases: readonly Case[];
};

const context: GateContext = {
  now: at(50),
  maxAgeMs: 5000,
  drained: [],
  routing: { 'pg-1': 'routed', 'pg-2': 'routed', 'pg-3': 'routed' },
  heldSince: { 'pg-1': at(-60_000), 'pg-2': at(-60_000), 'pg-3': at(-60_000) },
};

const away = { reachable: known(false), role: unread, serving: unread };
const promoted = sampleView(
  {
    'pg-1': { ...away, epoch: unread, upstream: unread },
    'pg-2': { role: known('primary'), upstream: known(undefined), epoch: known(4) },
    'pg-3': { upstream: known('pg-2'), epoch: known(4) },
  },
  { primaries: ['pg-2'], epoch: known(4) },
);
const window = { name: 'no-standby', risk: 'a crash of pg-1 loses writes', borrow: [] };

const withObstacle = (change: { acceptAs?: string } = {}): ClusterView =>
  sampleView(
    {},
    {},
    {
      obstacles: [
        {
          code: 'BACKUP',
          node: 'pg-2',
          message: 'a backup of pg-2 is in progress',
          remedy: 'Wait until it has ended.',
          ...change,
        },
      ],
    },
  );

/** Builds a view of three nodes that report their supported feature levels. */
const understanding = (levels: readonly string[], changes: Parameters<typeof sampleView>[0] = {}) =>
  sampleView(
    Object.fromEntries(
      ['pg-1', 'pg-2', 'pg-3'].map((id) => [id, { understands: known(levels), ...changes[id] }]),
    ),
  );

/** Builds a view with the offset of each node's feature level change. `undefined` means not reported. */
const changedAt = (...offsets: (number | undefined)[]): ClusterView =>
  sampleView(
    Object.fromEntries(
      offsets.map((offset, i) => [
        `pg-${i + 1}`,
        offset === undefined ? {} : { levelSince: known({ offset, text: String(offset) }) },
      ]),
    ),
  );

/** The type requires an entry for every gate, and a test below requires a case for each verdict. */
const gates: { readonly [K in GateKind]: Cases<K> } = {
  'cluster-healthy': {
    gate: { gate: 'cluster-healthy', group: 'default', except: [] },
    required: /default .*healthy/,
    cases: [
      { why: 'all are healthy', verdict: 'pass', says: /pg-1, pg-2 and pg-3/ },
      {
        why: 'a node is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-3': away }),
        says: /pg-3 is unreachable/,
      },
      {
        why: 'a node does not serve',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { serving: known(false) } }),
        says: /pg-3 is not serving/,
      },
      {
        why: 'the unreachable node is excluded',
        verdict: 'pass',
        gate: { except: ['pg-3'] },
        view: sampleView({ 'pg-3': away }),
        says: /^pg-1 and pg-2/,
      },
      {
        why: 'reachability is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { reachable: unread } }),
        says: /pg-2 is reachable: permission denied/,
      },
      {
        why: 'a role is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { role: unread } }),
        says: /role .*pg-2/,
      },
      {
        why: 'the serving state is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { serving: unread } }),
        says: /pg-2 is serving/,
      },
      {
        why: 'the group was not observed',
        verdict: 'unknown',
        view: sampleView({}, {}, { groups: [] }),
        says: /no status.* group default/,
      },
      {
        why: 'the group has no node',
        verdict: 'unknown',
        view: sampleView({}, { nodes: [] }),
        says: /any node.* default/,
      },
    ],
  },
  'one-primary': {
    gate: { gate: 'one-primary', group: 'default' },
    required: /default .*exactly one/,
    cases: [
      { why: 'there is one', verdict: 'pass', says: /pg-1 is the only primary/ },
      {
        why: 'there is none',
        verdict: 'hold',
        view: sampleView({ 'pg-1': { role: known('replica') } }, { primaries: [] }),
        says: /no node .*default/,
      },
      {
        why: 'there are two',
        verdict: 'hold',
        view: sampleView({}, { primaries: ['pg-1', 'pg-2'] }),
        says: /pg-1, pg-2.*writes/,
      },
      {
        why: 'a second node reports the primary role',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { role: known('primary') } }),
        says: /pg-1, pg-3.*role/,
      },
      {
        why: 'the writable node says it is a replica',
        verdict: 'hold',
        view: sampleView({ 'pg-1': { role: known('replica') } }),
        says: /pg-1 .*primary role/,
      },
      {
        why: 'a node of unknown role could be a second primary',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { role: unread } }),
        says: /undetected primary.*role of pg-3/,
      },
      {
        why: 'an unreachable node could be a second primary',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': away }),
        says: /undetected primary.*pg-3 is unreachable/,
      },
      {
        why: 'no primary is visible and a node is unreachable',
        verdict: 'unknown',
        view: sampleView({ 'pg-1': away }, { primaries: [] }),
        says: /pg-1 is unreachable/,
      },
    ],
  },
  'quorum-without-node': {
    gate: { gate: 'quorum-without-node', node: 'pg-2', acceptedWindows: [] },
    required: /pg-2 .*quorum/,
    cases: [
      {
        why: 'the system reports that stopping is safe',
        verdict: 'pass',
        says: /the others suffice without pg-2/,
      },
      {
        why: 'the system reports that stopping is unsafe',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { stop: { verdict: 'hold', evidence: 'pg-2 is needed' } } }),
        says: /pg-2 is needed/,
      },
      {
        why: 'the risk is not acknowledged',
        verdict: 'hold',
        gate: { acceptedWindows: ['another'] },
        view: sampleView({ 'pg-2': { stop: { verdict: 'hold', evidence: 'pg-2 is needed', window } } }),
        says: /^pg-2 is needed$/,
      },
      {
        why: 'the risk is acknowledged',
        verdict: 'pass',
        gate: { acceptedWindows: ['no-standby'] },
        view: sampleView({ 'pg-2': { stop: { verdict: 'hold', evidence: 'pg-2 is needed', window } } }),
        says: /no-standby.*a crash of pg-1/,
      },
      {
        why: 'the system cannot tell',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { stop: { verdict: 'unknown', evidence: 'no answer' } } }),
        says: /no answer/,
      },
      {
        why: 'an acknowledged risk does not override an unknown verdict',
        verdict: 'unknown',
        gate: { acceptedWindows: ['no-standby'] },
        view: sampleView({ 'pg-2': { stop: { verdict: 'unknown', evidence: 'no answer', window } } }),
        says: /no answer/,
      },
      {
        why: 'the node was not observed',
        verdict: 'unknown',
        gate: { node: 'pg-9' },
        says: /no status.* pg-9/,
      },
    ],
  },
  'others-in-sync': {
    gate: { gate: 'others-in-sync', node: 'pg-2', maxLag: 16_777_216, except: [] },
    required: /except pg-2 .*16777216 bytes/,
    cases: [
      { why: 'the other replica is in sync', verdict: 'pass', says: /^pg-3 .*in sync/ },
      {
        why: "the node's own state is ignored",
        verdict: 'pass',
        view: sampleView({ 'pg-2': { inSync: known(false) } }),
        says: /^pg-3 .*in sync/,
      },
      {
        why: 'a little lag is allowed',
        verdict: 'pass',
        view: sampleView({ 'pg-3': { lag: known(16_777_216) } }),
        says: /at most 16777216 bytes behind/,
      },
      {
        why: 'the lag exceeds the limit',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { lag: known(16_777_217) } }),
        says: /pg-3 .*\b16777217 bytes/,
      },
      {
        why: 'the other replica is not in sync',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { inSync: known(false) } }),
        says: /pg-3 is not in sync/,
      },
      {
        why: 'the other replica is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { reachable: known(false) } }),
        says: /pg-3 is unreachable/,
      },
      {
        why: 'the primary is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-1': { reachable: known(false) } }),
        says: /pg-1 is unreachable/,
      },
      {
        why: 'only the primary remains and its state is unknown',
        verdict: 'unknown',
        gate: { except: ['pg-3'] },
        view: sampleView({ 'pg-1': { reachable: unread } }),
        says: /pg-1 is reachable/,
      },
      {
        why: 'there is no primary',
        verdict: 'hold',
        view: sampleView({}, { primaries: [] }),
        says: /no node .*default/,
      },
      {
        why: 'two are primary',
        verdict: 'hold',
        view: sampleView({}, { primaries: ['pg-1', 'pg-3'] }),
        says: /pg-1, pg-3.*writes/,
      },
      {
        why: 'the other replica is excluded',
        verdict: 'pass',
        gate: { except: ['pg-3'] },
        view: sampleView({ 'pg-3': away }),
        says: /no other replica/,
      },
      {
        why: 'lag is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { lag: unread } }),
        says: /lag .*pg-3/,
      },
      {
        why: 'lag is negative',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { lag: known(-8) } }),
        says: /-8 bytes/,
      },
      {
        why: 'lag is NaN',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { lag: known(Number.NaN) } }),
        says: /invalid.* lag/,
      },
      {
        why: 'the sync state is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { inSync: unread } }),
        says: /whether pg-3 is in sync: permission denied/,
      },
    ],
  },
  'version-skew': {
    gate: { gate: 'version-skew', group: 'default', versions: ['17.5', '17.10'] },
    required: /default .*17\.5 or 17\.10/,
    cases: [
      {
        why: 'all nodes run the old version',
        verdict: 'pass',
        says: /pg-1, pg-2 and pg-3 .*17\.5 or 17\.10/,
      },
      {
        why: 'mixed as planned',
        verdict: 'pass',
        view: sampleView({ 'pg-2': { version: known('17.10') } }),
        says: /17\.5 or 17\.10/,
      },
      {
        why: 'a third version',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { version: known('17.7') } }),
        says: /pg-3 .*17\.7/,
      },
      {
        why: 'a version is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { version: unread } }),
        says: /version .*pg-3/,
      },
    ],
  },
  'no-obstacles': {
    gate: { gate: 'no-obstacles', group: 'default', accepted: ['slots-lost'] },
    required: /slots-lost/,
    cases: [
      { why: 'there is none', verdict: 'pass', says: /no blockers.*pg-1, pg-2, pg-3/ },
      {
        why: 'the blocker is acknowledged',
        verdict: 'pass',
        view: withObstacle({ acceptAs: 'slots-lost' }),
        says: /no blockers.*pg-1, pg-2, pg-3/,
      },
      {
        why: 'a blocker has appeared',
        verdict: 'hold',
        view: withObstacle(),
        says: /BACKUP: a backup of pg-2 is in progress/,
      },
      {
        why: 'a risk is not acknowledged',
        verdict: 'hold',
        view: withObstacle({ acceptAs: 'asynchronous' }),
        says: /BACKUP/,
      },
      {
        why: 'a node does not respond',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { reachable: unread } }),
        says: /pg-3/,
      },
    ],
  },
  'nothing-else-drained': {
    gate: { gate: 'nothing-else-drained', node: 'pg-2' },
    required: /other than pg-2/,
    cases: [
      { why: 'all are routed', verdict: 'pass', says: /pg-1 and pg-3 .*not drained/ },
      {
        why: 'only the node itself is drained',
        verdict: 'pass',
        ctx: { drained: ['pg-2'], routing: { ...context.routing, 'pg-2': 'drained' } },
        says: /pg-1 and pg-3 .*not drained/,
      },
      {
        why: 'the run has drained another',
        verdict: 'hold',
        ctx: { drained: ['pg-3'] },
        says: /pg-3 is drained/,
      },
      {
        why: 'the run has drained another that was not observed',
        verdict: 'hold',
        ctx: { drained: ['pg-9'] },
        says: /pg-9 is drained/,
      },
      {
        why: 'another node was drained externally',
        verdict: 'hold',
        ctx: { routing: { ...context.routing, 'pg-1': 'drained' } },
        says: /pg-1 is drained/,
      },
      {
        why: 'routing is not managed',
        verdict: 'pass',
        ctx: { routing: { 'pg-1': 'not-managed', 'pg-2': 'not-managed', 'pg-3': 'not-managed' } },
        says: /not manage.*pg-1, pg-3/,
      },
      {
        why: 'the router does not know',
        verdict: 'unknown',
        ctx: { routing: { ...context.routing, 'pg-3': 'unknown' } },
        says: /to pg-3$/,
      },
      {
        why: 'the router was not queried',
        verdict: 'unknown',
        ctx: { routing: undefined },
        says: /to pg-1, pg-3$/,
      },
    ],
  },
  'in-flight-finished': {
    gate: { gate: 'in-flight-finished', node: 'pg-2', since: at(-1000) },
    required: /pg-2 before 2026-03-01T11:59:59\.000Z/,
    cases: [
      { why: 'there is none', verdict: 'pass', says: /pg-2 .*no open/ },
      {
        why: 'the system does not count transactions',
        verdict: 'pass',
        view: sampleView({ 'pg-2': { inFlight: known({ count: 0, oldestMs: 0, counted: false }) } }),
        says: /pg-2 .*did not wait/,
      },
      {
        why: 'all transactions started after the drain',
        verdict: 'pass',
        view: sampleView({ 'pg-2': { inFlight: known({ count: 2, oldestMs: 1000 }) } }),
        says: /pg-2 .* 2 .*1000 ms/,
      },
      {
        why: 'a transaction predates the drain',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { inFlight: known({ count: 1, oldestMs: 1001 }) } }),
        says: /pg-2 .* 1 .*1001 ms/,
      },
      {
        why: 'the count is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { inFlight: unread } }),
        says: /pg-2: permission denied/,
      },
      {
        why: 'the age is NaN',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { inFlight: known({ count: 1, oldestMs: Number.NaN }) } }),
        says: / age .*pg-2/,
      },
      {
        why: 'the age is from the future',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { inFlight: known({ count: 1, oldestMs: -1 }) } }),
        says: / age .*pg-2/,
      },
      {
        why: 'the drain time is invalid',
        verdict: 'unknown',
        gate: { since: 'yesterday' },
        view: sampleView({ 'pg-2': { inFlight: known({ count: 1, oldestMs: 1 }) } }),
        says: / age .*pg-2/,
      },
    ],
  },
  'lag-zero': {
    gate: { gate: 'lag-zero', node: 'pg-2' },
    required: /pg-2 .*no replication lag/,
    cases: [
      { why: 'the node has no lag', verdict: 'pass', says: /pg-2 .*no replication lag/ },
      {
        why: 'the node lags',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { lag: known(48_123) } }),
        says: /pg-2 .*\b48123 bytes/,
      },
      {
        why: 'the node is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { reachable: known(false) } }),
        says: /pg-2 is unreachable/,
      },
      {
        why: 'lag is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { lag: unread } }),
        says: /lag .*pg-2/,
      },
      {
        why: 'the node is ahead',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { lag: known(-1) } }),
        says: /invalid.* lag/,
      },
    ],
  },
  'node-healthy': {
    gate: { gate: 'node-healthy', node: 'pg-2' },
    required: /pg-2 .*serving/,
    cases: [
      { why: 'the node is healthy', verdict: 'pass', says: /pg-2 .*healthy/ },
      {
        why: 'the node is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-2': away }),
        says: /pg-2 is unreachable/,
      },
      {
        why: 'the node does not serve',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { serving: known(false) } }),
        says: /pg-2 is not serving/,
      },
      {
        why: 'the serving state is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { serving: unread } }),
        says: /pg-2 is serving/,
      },
      {
        why: 'the role is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { role: unread } }),
        says: /role .*pg-2/,
      },
    ],
  },
  'version-reported': {
    gate: { gate: 'version-reported', node: 'pg-2', version: '17.10' },
    required: /pg-2 .*17\.10/,
    cases: [
      {
        why: 'the node reports the version',
        verdict: 'pass',
        view: sampleView({ 'pg-2': { version: known('17.10') } }),
        says: /pg-2 .*17\.10/,
      },
      { why: 'the node reports a different version', verdict: 'hold', says: /pg-2 .*17\.5/ },
      {
        why: 'the node is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { reachable: known(false), version: known('17.10') } }),
        says: /is unreachable/,
      },
      {
        why: 'the version is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { version: unread } }),
        says: /version .*pg-2/,
      },
    ],
  },
  'caught-up': {
    gate: { gate: 'caught-up', node: 'pg-2' },
    required: /pg-2 .*in sync.*no replication lag/,
    cases: [
      { why: 'the node replicates with no lag', verdict: 'pass', says: /pg-2 .*in sync.*pg-1/ },
      {
        why: 'the node is the primary itself',
        verdict: 'pass',
        gate: { node: 'pg-1' },
        says: /pg-1 is the only primary/,
      },
      {
        why: 'the node is one of two primaries',
        verdict: 'hold',
        gate: { node: 'pg-1' },
        view: sampleView({}, { primaries: ['pg-1', 'pg-2'] }),
        says: /pg-1, pg-2.*writes/,
      },
      {
        why: 'the node lags one byte',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { lag: known(1) } }),
        says: /pg-2 .*\b1 bytes/,
      },
      {
        why: 'the node is not in sync',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { inSync: known(false) } }),
        says: /pg-2 is not in sync/,
      },
      {
        why: 'the node has the wrong upstream',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { upstream: known('pg-3') } }),
        says: /pg-2 .*pg-3 .*pg-1/,
      },
      {
        why: 'the node has no upstream',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { upstream: known(undefined) } }),
        says: /pg-2 .*not replicating.*pg-1/,
      },
      {
        why: 'the node is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-2': away }),
        says: /is unreachable/,
      },
      {
        why: 'there is no primary',
        verdict: 'hold',
        view: sampleView({}, { primaries: [] }),
        says: /no node .*default/,
      },
      {
        why: 'upstream is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { upstream: unread } }),
        says: /upstream.* pg-2/,
      },
      {
        why: 'lag is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { lag: unread } }),
        says: /lag .*pg-2/,
      },
      {
        why: 'the sync state is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { inSync: unread } }),
        says: /in sync: permission denied/,
      },
    ],
  },
  'soak-held': {
    gate: { gate: 'soak-held', node: 'pg-2', forMs: 10_000 },
    required: /pg-2 .*10000 ms/,
    cases: [
      {
        why: 'the soak time has elapsed',
        verdict: 'pass',
        ctx: { heldSince: { 'pg-2': at(50 - 10_000) } },
        says: /for 10000 ms/,
      },
      {
        why: 'not long enough',
        verdict: 'hold',
        ctx: { heldSince: { 'pg-2': at(51 - 10_000) } },
        says: /for 9999 ms/,
      },
      {
        why: 'the soak was interrupted',
        verdict: 'hold',
        ctx: { heldSince: { 'pg-1': at(-60_000) } },
        says: /pg-2 .*not started/,
      },
      {
        why: 'no soak state is recorded',
        verdict: 'hold',
        ctx: { heldSince: undefined },
        says: /pg-2 .*not started/,
      },
      {
        why: 'the soak start is in the future',
        verdict: 'hold',
        gate: { forMs: 0 },
        ctx: { heldSince: { 'pg-2': at(60_000) } },
        says: /for 0 ms/,
      },
      {
        why: 'the node is out of sync now',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { inSync: known(false) } }),
        says: /pg-2 is not in sync/,
      },
      {
        why: 'a primary needs no sync state',
        verdict: 'pass',
        gate: { node: 'pg-1' },
        view: sampleView({ 'pg-1': { inSync: unread } }),
        says: /pg-1 has been healthy/,
      },
      {
        why: 'the soak start is invalid',
        verdict: 'unknown',
        ctx: { heldSince: { 'pg-2': 'a while' } },
        says: /invalid.*a while/,
      },
      {
        why: 'the state is unknown now',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { inSync: unread } }),
        says: /in sync: permission denied/,
      },
    ],
  },
  'candidate-in-sync': {
    gate: {
      gate: 'candidate-in-sync',
      group: 'default',
      candidates: ['pg-2', 'pg-3'],
      maxLag: 100,
      version: '17.5',
    },
    required: /pg-2, pg-3.*17\.5.* 100 bytes/,
    cases: [
      { why: 'both are ready', verdict: 'pass', says: /pg-2 and pg-3 .*17\.5/ },
      {
        why: 'one suffices',
        verdict: 'pass',
        view: sampleView({ 'pg-2': { inSync: known(false) } }),
        says: /^pg-3 .*in sync/,
      },
      {
        why: 'one that is known suffices',
        verdict: 'pass',
        view: sampleView({ 'pg-2': { reachable: unread } }),
        says: /^pg-3 .*in sync/,
      },
      {
        why: 'both lag',
        verdict: 'hold',
        view: sampleView({ 'pg-2': { lag: known(101) }, 'pg-3': { lag: known(102) } }),
        says: /pg-2 .*\b101 bytes.*; pg-3 .*\b102 bytes/,
      },
      {
        why: 'the only candidate is on another version',
        verdict: 'hold',
        gate: { version: '17.10' },
        says: /pg-2 .*17\.5/,
      },
      {
        why: 'the only candidate is a learner',
        verdict: 'hold',
        gate: { candidates: ['pg-2'] },
        view: sampleView({ 'pg-2': { role: known('learner') } }),
        says: /pg-2 is a learner/,
      },
      {
        why: 'the only candidate is the primary',
        verdict: 'hold',
        gate: { candidates: ['pg-1'] },
        says: /pg-1 is a primary/,
      },
      {
        why: 'there is no candidate',
        verdict: 'hold',
        gate: { candidates: [] },
        says: /no promotion candidate/,
      },
      {
        why: 'all are unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-2': { lag: unread }, 'pg-3': { lag: unread } }),
        says: /lag .*pg-2/,
      },
      {
        why: 'the candidate was not observed',
        verdict: 'unknown',
        gate: { candidates: ['pg-9'] },
        says: /no status.* pg-9/,
      },
    ],
  },
  'candidate-at-fence': {
    gate: {
      gate: 'candidate-at-fence',
      group: 'default',
      candidates: ['pg-2', 'pg-3'],
      position: { offset: 1000, text: '0/3E8' },
    },
    required: /pg-2, pg-3.*exactly 0\/3E8/,
    cases: [
      {
        why: 'both candidates have reached the fence position',
        verdict: 'pass',
        says: /pg-2 and pg-3 .*0\/3E8/,
      },
      {
        why: 'one candidate has reached the fence position',
        verdict: 'pass',
        view: sampleView({ 'pg-2': { position: known({ offset: 999, text: '0/3E7' }) } }),
        says: /^pg-3 .*0\/3E8/,
      },
      {
        why: 'the candidate is one byte behind',
        verdict: 'hold',
        gate: { candidates: ['pg-2'] },
        view: sampleView({ 'pg-2': { position: known({ offset: 999, text: '0/3E7' }) } }),
        says: /pg-2 .*0\/3E7/,
      },
      {
        why: 'the node is beyond the fence',
        verdict: 'hold',
        gate: { candidates: ['pg-2'] },
        view: sampleView({ 'pg-2': { position: known({ offset: 1001, text: '0/3E9' }) } }),
        says: /pg-2 .*0\/3E9/,
      },
      {
        why: 'the node is unreachable',
        verdict: 'hold',
        gate: { candidates: ['pg-2'] },
        view: sampleView({ 'pg-2': { reachable: known(false) } }),
        says: /is unreachable/,
      },
      {
        why: 'the position is unknown',
        verdict: 'unknown',
        gate: { candidates: ['pg-2'] },
        view: sampleView({ 'pg-2': { position: unread } }),
        says: /position .*pg-2/,
      },
    ],
  },
  'epoch-grew': {
    gate: { gate: 'epoch-grew', group: 'default', node: 'pg-2', above: 3 },
    required: /pg-2 .*default.*epoch.* 3/,
    cases: [
      { why: 'the epoch increased', verdict: 'pass', view: promoted, says: /pg-2 .*epoch 4/ },
      {
        why: 'the epoch did not increase',
        verdict: 'hold',
        gate: { above: 4 },
        view: promoted,
        says: /default .*epoch 4/,
      },
      { why: 'the old primary still accepts writes', verdict: 'hold', says: /^pg-2 .*but pg-1/ },
      {
        why: 'both nodes accept writes',
        verdict: 'hold',
        view: sampleView({}, { primaries: ['pg-1', 'pg-2'], epoch: known(4) }),
        says: /^pg-2 .*pg-1, pg-2/,
      },
      {
        why: 'there is no primary',
        verdict: 'hold',
        view: sampleView({}, { primaries: [], epoch: known(4) }),
        says: /no node .*default/,
      },
      {
        why: 'the epoch is unknown',
        verdict: 'unknown',
        view: { ...promoted, groups: promoted.groups.map((g) => ({ ...g, epoch: unread })) },
        says: /epoch .*default/,
      },
    ],
  },
  'replicas-caught-up': {
    gate: { gate: 'replicas-caught-up', maxLag: 100 },
    required: /one primary.* 100 bytes/,
    cases: [
      { why: 'all replicas have caught up', verdict: 'pass', says: /orders .* 100 bytes/ },
      {
        why: 'the sync state is ignored',
        verdict: 'pass',
        view: sampleView({ 'pg-3': { inSync: known(false), lag: known(100) } }),
        says: /orders .* 100 bytes/,
      },
      {
        why: 'one node is behind',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { lag: known(101) } }),
        says: /pg-3 .*\b101 bytes/,
      },
      {
        why: 'one node is unreachable',
        verdict: 'hold',
        view: sampleView({ 'pg-3': away }),
        says: /pg-3 is unreachable/,
      },
      {
        why: 'there are two primaries',
        verdict: 'hold',
        view: sampleView({}, { primaries: ['pg-1', 'pg-2'] }),
        says: /pg-1, pg-2.*writes/,
      },
      {
        why: 'a lag is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { lag: unread } }),
        says: /lag .*pg-3/,
      },
      {
        why: 'no node was observed',
        verdict: 'unknown',
        view: sampleView({}, { nodes: [] }),
        says: /any node/,
      },
    ],
  },
  'stream-caught-up': {
    gate: { gate: 'stream-caught-up', direction: 'back', maxLag: 100 },
    required: /reverse.* 100 bytes/,
    cases: [
      {
        why: 'the lag is within the limit',
        verdict: 'pass',
        view: streaming({ back: known({ flowing: known(true), lag: known(100) }) }),
        says: /reverse.* 100 bytes/,
      },
      {
        why: 'the stream lags and reports an error',
        verdict: 'hold',
        view: streaming({ back: known({ flowing: known(true), lag: known(101), error: 'duplicate key' }) }),
        says: /reverse.* 101 .*duplicate key/,
      },
      {
        why: 'the stream is stopped and its lag is unknown',
        verdict: 'hold',
        view: streaming({ back: known({ flowing: known(false), lag: unread }) }),
        says: /not running.*lag: permission denied/,
      },
      {
        why: 'the lag is unknown',
        verdict: 'unknown',
        view: streaming({ back: known({ flowing: known(true), lag: unread }) }),
        says: /permission denied/,
      },
      {
        why: 'the stream could not be queried',
        verdict: 'unknown',
        view: streaming({ back: unread }),
        says: /reverse replication: permission denied/,
      },
      {
        why: 'only the opposite direction was observed',
        verdict: 'unknown',
        view: streaming({ forward: known({ flowing: known(true), lag: known(0) }) }),
        says: /no status.*reverse/,
      },
    ],
  },
  'replicas-follow': {
    gate: { gate: 'replicas-follow', group: 'default', primary: 'pg-2', replicas: ['pg-3'] },
    required: /pg-3.*pg-2 .*epoch/,
    cases: [
      {
        why: 'the replicas stream from the new primary',
        verdict: 'pass',
        view: promoted,
        says: /pg-3 .*pg-2 .*epoch 4/,
      },
      {
        why: 'there is none',
        verdict: 'pass',
        gate: { replicas: [] },
        view: promoted,
        says: /no replica .*pg-2/,
      },
      {
        why: 'a replica streams from the old primary',
        verdict: 'hold',
        view: withNode(promoted, 'pg-3', { upstream: known('pg-1') }),
        says: /pg-3 .*pg-1 .*pg-2/,
      },
      {
        why: 'one node is on the old epoch',
        verdict: 'hold',
        view: withNode(promoted, 'pg-3', { epoch: known(3) }),
        says: /pg-3 .*epoch 3.*pg-2 .*epoch 4/,
      },
      {
        why: 'one node is unreachable',
        verdict: 'hold',
        view: withNode(promoted, 'pg-3', { reachable: known(false) }),
        says: /pg-3 is unreachable/,
      },
      { why: 'a different node is the primary', verdict: 'hold', says: /^pg-2 .*but pg-1/ },
      {
        why: 'the primary’s epoch is unknown',
        verdict: 'unknown',
        view: withNode(promoted, 'pg-2', { epoch: unread }),
        says: /epoch .*pg-2/,
      },
      {
        why: 'a replica’s epoch is unknown',
        verdict: 'unknown',
        view: withNode(promoted, 'pg-3', { epoch: unread }),
        says: /epoch .*pg-3/,
      },
      {
        why: 'a replica’s upstream is unknown',
        verdict: 'unknown',
        view: withNode(promoted, 'pg-3', { upstream: unread }),
        says: /upstream.* pg-3/,
      },
      {
        why: 'a replica was not observed',
        verdict: 'unknown',
        gate: { replicas: ['pg-3', 'pg-9'] },
        view: promoted,
        says: /no status.* pg-9/,
      },
    ],
  },
  'all-on-target': {
    gate: {
      gate: 'all-on-target',
      group: 'default',
      versions: { 'pg-1': '17.5', 'pg-2': '17.5', 'pg-3': '17.5' },
    },
    required: /pg-1 .*17\.5, pg-2 .*17\.5/,
    cases: [
      { why: 'all nodes meet the requirement', verdict: 'pass', says: /pg-1, pg-2 and pg-3 .*target/ },
      {
        why: 'one node runs a different version',
        verdict: 'hold',
        view: sampleView({ 'pg-3': { version: known('17.10') } }),
        says: /pg-3 .*17\.10/,
      },
      {
        why: 'one node has no target',
        verdict: 'hold',
        gate: { versions: { 'pg-1': '17.5', 'pg-2': '17.5' } },
        says: /pg-3 .*17\.5/,
      },
      {
        why: 'one node is unknown',
        verdict: 'unknown',
        view: sampleView({ 'pg-3': { version: unread } }),
        says: /version .*pg-3/,
      },
      {
        why: 'one node was not observed',
        verdict: 'unknown',
        view: sampleView({}, { nodes: [node('pg-1'), node('pg-2')] }),
        says: /no status.* pg-3/,
      },
      {
        why: 'the only mismatched node is excluded',
        verdict: 'pass',
        gate: { except: ['pg-3'] },
        view: sampleView({ 'pg-3': { version: known('17.10') } }),
        says: /^pg-1 and pg-2 .*target/,
      },
      {
        why: 'an included node runs a different version',
        verdict: 'hold',
        gate: { except: ['pg-3'] },
        view: sampleView({ 'pg-2': { version: known('17.10') }, 'pg-3': { version: known('17.10') } }),
        says: /^pg-2 .*17\.10$/,
      },
      {
        why: "an included node's version is unknown",
        verdict: 'unknown',
        gate: { except: ['pg-3'] },
        view: sampleView({ 'pg-2': { version: unread } }),
        says: /version .*pg-2/,
      },
      {
        why: 'all nodes are excluded',
        verdict: 'unknown',
        gate: { except: ['pg-1', 'pg-2', 'pg-3'] },
        says: /any node.* default/,
      },
    ],
  },
  'node-feature-level': {
    gate: { gate: 'node-feature-level', node: 'pg-2', level: '3.5' },
    required: /pg-2 .*3\.5/,
    cases: [
      { why: 'the node meets the requirement', verdict: 'pass', view: leveledView(), says: /pg-2 .*3\.5/ },
      {
        why: "the group's level is ignored",
        verdict: 'pass',
        view: leveledView({ group: { featureLevel: { active: known('3.6'), downgrade: unread } } }),
        says: /pg-2 .*3\.5/,
      },
      {
        why: 'the node is at a different level',
        verdict: 'hold',
        view: leveledView({ changes: { 'pg-2': { featureLevel: known('3.6') } } }),
        says: /pg-2 .*3\.6/,
      },
      {
        why: 'the node is unreachable',
        verdict: 'hold',
        view: leveledView({ changes: { 'pg-2': { reachable: known(false) } } }),
        says: /pg-2 is unreachable/,
      },
      {
        why: 'the feature level is unknown',
        verdict: 'unknown',
        view: leveledView({ changes: { 'pg-2': { featureLevel: unread } } }),
        says: /feature level .*pg-2: permission denied/,
      },
      {
        why: 'the node reports no level',
        verdict: 'unknown',
        view: sampleView(),
        says: /pg-2 does not report/,
      },
    ],
  },
  'feature-level-active': {
    gate: { gate: 'feature-level-active', group: 'default', level: '3.5' },
    required: /default .*3\.5.*no downgrade/,
    cases: [
      {
        why: 'all nodes meet the requirement',
        verdict: 'pass',
        view: leveledView(),
        says: /default .*pg-1, pg-2, pg-3.*3\.5/,
      },
      {
        why: 'the group is at a different level',
        verdict: 'hold',
        view: leveledView({ group: { featureLevel: { active: known('3.6'), downgrade: known(undefined) } } }),
        says: /default .*3\.6/,
      },
      {
        why: 'one node is at a different level',
        verdict: 'hold',
        view: leveledView({ changes: { 'pg-3': { featureLevel: known('3.6') } } }),
        says: /^pg-3 .*3\.6$/,
      },
      {
        why: 'one node is unreachable',
        verdict: 'hold',
        view: leveledView({ changes: { 'pg-3': { reachable: known(false) } } }),
        says: /pg-3 is unreachable/,
      },
      {
        why: 'a downgrade is in progress',
        verdict: 'hold',
        view: leveledView({ downgrade: known('3.4') }),
        says: /default is being downgraded to 3\.4/,
      },
      {
        why: 'a downgrade to this level has not finished',
        verdict: 'hold',
        view: leveledView({ downgrade: known('3.5') }),
        says: /default is being downgraded to 3\.5/,
      },
      {
        why: 'the feature level is unknown',
        verdict: 'unknown',
        view: leveledView({ group: { featureLevel: { active: unread, downgrade: known(undefined) } } }),
        says: /feature level .*default/,
      },
      {
        why: 'the downgrade status is unknown',
        verdict: 'unknown',
        view: leveledView({ downgrade: unread }),
        says: /default .*downgraded: permission denied/,
      },
      {
        why: 'the feature level of a node is unknown',
        verdict: 'unknown',
        view: leveledView({ changes: { 'pg-2': { featureLevel: unread } } }),
        says: /feature level .*pg-2/,
      },
      { why: 'the group reports no level', verdict: 'unknown', says: /default does not report/ },
      {
        why: 'there is no node',
        verdict: 'unknown',
        view: leveledView({ group: { nodes: [] } }),
        says: /any node.* default/,
      },
    ],
  },
  'feature-level-understood': {
    gate: { gate: 'feature-level-understood', group: 'default', level: '2' },
    required: /default .*level 2/,
    cases: [
      {
        why: 'all nodes support the level',
        verdict: 'pass',
        view: understanding(['1', '2']),
        says: /level 2 .*pg-1, pg-2, pg-3$/,
      },
      {
        why: 'one node does not support the level',
        verdict: 'hold',
        view: understanding(['1', '2'], { 'pg-3': { understands: known(['1']) } }),
        says: /^pg-3 .*level 2 .*: 1\)$/,
      },
      {
        why: 'one node reports nothing',
        verdict: 'unknown',
        view: understanding(['1', '2'], { 'pg-3': { understands: unread } }),
        says: /levels pg-3 .*permission denied/,
      },
      {
        why: 'the system does not report supported levels',
        verdict: 'unknown',
        says: /pg-1 does not report/,
      },
      {
        why: 'one node is unreachable',
        verdict: 'hold',
        view: understanding(['1', '2'], { 'pg-3': { reachable: known(false) } }),
        says: /pg-3 is unreachable/,
      },
    ],
  },
  'feature-level-position': {
    gate: { gate: 'feature-level-position', group: 'default' },
    required: /default .*same position/,
    cases: [
      {
        why: 'all nodes report the same position',
        verdict: 'pass',
        view: changedAt(7, 7, 7),
        says: /default .*position 7/,
      },
      { why: 'the system reports nothing', verdict: 'pass', says: /default does not report/ },
      {
        why: 'one node reports a different position',
        verdict: 'hold',
        view: changedAt(7, 7, 9),
        says: /^pg-3 .* 9,.* 7$/,
      },
      {
        why: 'one node reports nothing',
        verdict: 'unknown',
        view: changedAt(7, undefined, 7),
        says: /pg-2 does not report/,
      },
    ],
  },
  'version-understands-level': {
    gate: { gate: 'version-understands-level', group: 'default', version: '3.6.1', levels: ['3.5', '3.6'] },
    required: /3\.6\.1 .*default/,
    cases: [
      {
        why: 'the version supports the level',
        verdict: 'pass',
        view: leveledView(),
        says: /3\.6\.1 .*default/,
      },
      {
        why: 'the group has switched to an unsupported level',
        verdict: 'hold',
        view: leveledView({ active: known('3.7') }),
        says: /default .*3\.7.*3\.6\.1 .*3\.5, 3\.6\)$/,
      },
      {
        why: 'no supported levels are known',
        verdict: 'hold',
        gate: { levels: [] },
        view: leveledView(),
        says: /3\.6\.1 .*none known/,
      },
      {
        why: 'the feature level is unknown',
        verdict: 'unknown',
        view: leveledView({ group: { featureLevel: { active: unread, downgrade: known(undefined) } } }),
        says: /feature level .*default/,
      },
      { why: 'the group reports no level', verdict: 'unknown', says: /default does not report/ },
    ],
  },
  'learner-caught-up': {
    gate: { gate: 'learner-caught-up', node: 'pg-3', maxLag: 100 },
    required: /pg-3 .*learner.* 100 bytes/,
    cases: [
      {
        why: 'the node meets the requirement',
        verdict: 'pass',
        view: learning(),
        says: /pg-3 .* 100 bytes/,
      },
      {
        why: 'the lag equals the limit',
        verdict: 'pass',
        view: learning({ lag: known(100) }),
        says: /at most 100/,
      },
      {
        why: 'the node lags',
        verdict: 'hold',
        view: learning({ lag: known(101) }),
        says: /pg-3 .*\b101 bytes/,
      },
      { why: 'the node is a voter', verdict: 'hold', says: /pg-3 is a replica/ },
      {
        why: 'the node is unreachable',
        verdict: 'hold',
        view: learning({ reachable: known(false) }),
        says: /pg-3 is unreachable/,
      },
      { why: 'lag is unknown', verdict: 'unknown', view: learning({ lag: unread }), says: /lag .*pg-3/ },
      {
        why: 'the node is ahead',
        verdict: 'unknown',
        view: learning({ lag: known(-1) }),
        says: /invalid.* lag/,
      },
      {
        why: 'the role is unknown',
        verdict: 'unknown',
        view: learning({ role: unread }),
        says: /role .*pg-3/,
      },
      {
        why: 'the node was not observed',
        verdict: 'unknown',
        gate: { node: 'pg-9' },
        says: /no status.* pg-9/,
      },
    ],
  },
};

function streaming(streams: Observation['streams']): Observation {
  return { ...sampleView(), streams };
}

function learning(change: Partial<ReturnType<typeof node>> = {}): ClusterView {
  return sampleView({ 'pg-3': { role: known('learner'), ...change } });
}

function withNode(view: ClusterView, id: string, change: Partial<ReturnType<typeof node>>): ClusterView {
  return {
    ...view,
    groups: view.groups.map((g) => ({
      ...g,
      nodes: g.nodes.map((n) => (n.id === id ? { ...n, ...change } : n)),
    })),
  };
}

const judge = (gate: Gate, view: ClusterView | undefined, ctx: Partial<GateContext> = {}): GateVerdict => {
  const [verdict] = evaluateGates([gate], view, { ...context, ...ctx });
  if (!verdict) throw new Error('no verdict');
  return verdict;
};

describe.each(Object.entries(gates))('R-ROLL-3: %s', (_name, { gate, required, cases }) => {
  it.each(cases)('$verdict: $why', ({ verdict, view, says, ctx, ...test }) => {
    const seen = judge({ ...gate, ...test.gate } as Gate, view ?? sampleView(), ctx);
    expect(seen.observed).toMatch(says);
    expect(seen.verdict).toBe(verdict);
  });

  it('has a case for each verdict and states its requirement', () => {
    expect(new Set(cases.map((c) => c.verdict))).toEqual(new Set(['pass', 'hold', 'unknown']));
    expect(judge(gate, sampleView()).required).toMatch(required);
  });

  it.each([
    {
      why: 'missing',
      view: undefined,
      ctx: { failure: 'no route to host' },
      says: /no route to host/,
    },
    { why: 'too old', view: sampleView(), ctx: { now: at(5001) }, says: /5001 ms old.*5000 ms/ },
    { why: 'from the future', view: sampleView(), ctx: { now: at(-5001) }, says: /5001 ms in the future/ },
    {
      why: 'incorrectly timestamped',
      view: sampleView({}, {}, { observedAt: 'soon' }),
      ctx: {},
      says: /timestamp.*soon/,
    },
    {
      why: 'checked against an invalid age limit',
      view: sampleView(),
      ctx: { maxAgeMs: Number.NaN },
      says: /ms old/,
    },
  ])('never passes if the observation is $why', ({ view, ctx, says }) => {
    for (const test of cases.filter((c) => c.verdict === 'pass')) {
      const base = view && { ...(test.view ?? view), observedAt: view.observedAt };
      const seen = judge({ ...gate, ...test.gate } as Gate, base, { ...test.ctx, ...ctx });
      expect(seen.verdict).toBe('unknown');
      expect(seen.observed).toMatch(says);
    }
  });
});

describe('R-ROLL-3: verdicts', () => {
  it('have test cases for every gate', () => {
    const source = readFileSync(new URL('../../../core/gates/gate.ts', import.meta.url), 'utf8');
    const named = [...source.matchAll(/readonly gate: '([a-z-]+)'/g)].map((m) => m[1]);
    expect(named.length).toBeGreaterThan(10);
    expect(Object.keys(gates).sort()).toEqual([...new Set(named)].sort());
  });

  it('are returned one per gate, in order, with the node and time', () => {
    const asked = Object.values(gates).map((g) => g.gate);
    const seen = evaluateGates(asked, sampleView(), context);
    expect(seen.map((v) => v.name)).toEqual(asked.map((g) => g.gate));
    expect(seen.map((v) => v.node)).toEqual(asked.map((g) => ('node' in g ? g.node : undefined)));
    expect(new Set(seen.map((v) => v.at))).toEqual(new Set([context.now]));
  });

  it('accept an observation exactly at the age limit, in the past or future', () => {
    const gate = gates['node-healthy'].gate;
    expect(judge(gate, sampleView(), { now: at(5000) }).verdict).toBe('pass');
    expect(judge(gate, sampleView(), { now: at(-5000) }).verdict).toBe('pass');
    expect(judge(gate, sampleView(), { now: observedAt, maxAgeMs: 0 }).verdict).toBe('pass');
  });

  const verdict = (change: Partial<GateVerdict> = {}): GateVerdict => ({
    name: 'lag-zero',
    node: 'pg-2',
    verdict: 'pass',
    observed: 'pg-2 lags 0 bytes',
    required: 'pg-2 lags at most 0 bytes',
    at: observedAt,
    ...change,
  });

  it('allPass requires a nonempty list of passing verdicts', () => {
    expect(allPass([verdict(), verdict()])).toBe(true);
    expect(allPass([])).toBe(false);
    expect(allPass([verdict(), verdict({ verdict: 'hold' })])).toBe(false);
    expect(allPass([verdict(), verdict({ verdict: 'unknown' })])).toBe(false);
  });

  it.each([
    { same: true, change: { observed: 'pg-2 lags 5 bytes', at: at(9) } },
    { same: false, change: { verdict: 'hold' } },
    { same: false, change: { node: 'pg-3' } },
    { same: false, change: { name: 'caught-up' } },
  ] as const)('sameVerdicts returns $same for $change', ({ same, change }) => {
    expect(sameVerdicts([verdict()], [verdict(change)])).toBe(same);
    expect(sameVerdicts([verdict()], [verdict(), verdict(change)])).toBe(false);
  });
});
