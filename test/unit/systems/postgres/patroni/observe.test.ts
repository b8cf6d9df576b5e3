import { describe, expect, it } from 'vitest';
import { ClusterSpec, type ClusterView, findNode, known, unknown } from '../../../../../core/index.js';
import { viewUnderPatroni } from '../../../../../adapters/systems/postgres/patroni/observe.js';
import { sampleFacts } from './sample-facts.js';

const cluster = ClusterSpec.parse({
  name: 'demo',
  system: 'postgres',
  settings: { user: 'postgres', manager: 'patroni' },
  nodes: [1, 2, 3].map((n) => ({ id: `p${n}`, address: `127.0.0.1:560${n}`, host: { kind: 'installed' } })),
});

const node = (id: string) => {
  const unread = unknown('not asked');
  return {
    id,
    group: 'default',
    address: '',
    reachable: known(true),
    role: unread,
    version: unread,
    serving: unread,
    position: unread,
    lag: unread,
    inSync: unread,
    upstream: unread,
    epoch: unread,
    identity: unread,
    inFlight: unread,
    startedAt: unread,
    stop: { verdict: 'unknown', evidence: '' } as const,
  };
};

const view: ClusterView = {
  cluster: 'demo',
  system: 'postgres',
  observedAt: '',
  positionUnit: 'bytes',
  groups: [
    {
      id: 'default',
      primaries: ['p1'],
      epoch: known(1),
      durability: known('asynchronous'),
      nodes: ['p1', 'p2', 'p3'].map(node),
    },
  ],
  // These blockers concern settings that Patroni manages.
  obstacles: ['PG_ASYNCHRONOUS', 'PG_ALTER_SYSTEM', 'PG_STANDBY_SETTINGS'].map((code) => ({
    code,
    message: '',
    remedy: '',
  })),
};

const seen = (change: Parameters<typeof sampleFacts>[0]) =>
  viewUnderPatroni(cluster, view, sampleFacts(change));
const stopOf = (id: string, change: Parameters<typeof sampleFacts>[0]) => findNode(seen(change), id)?.stop;

describe('R-ROLL-3: stop safety under Patroni', () => {
  it('allows stopping the synchronous standby if another replica can replace it', () => {
    expect(['p1', 'p2', 'p3'].map((id) => stopOf(id, {})?.verdict)).toEqual(['pass', 'pass', 'pass']);
    expect(seen({}).obstacles).toEqual([]);
    expect(seen({}).groups[0]?.durability).toEqual(known('quorum'));
  });

  it('reports the durability risk if no replica can replace it', () => {
    const gone = { member: { state: 'stopped' } };
    expect(stopOf('p3', gone)?.window?.name).toBe('sole-synchronous-replica-down');
    expect(stopOf('p1', gone)?.verdict).toBe('hold');
    const strict = { ...gone, settings: { synchronous_mode_strict: true } };
    expect(stopOf('p3', strict)).toMatchObject({ verdict: 'hold' });
    expect(stopOf('p3', strict)?.window).toBeUndefined();
  });

  it('blocks until Patroni has chosen a synchronous standby', () => {
    const members = [
      { name: 'p1', role: 'leader', state: 'running' },
      ...['p2', 'p3'].map((name) => ({ name, role: 'replica', state: 'streaming' })),
    ];
    expect(stopOf('p2', { cluster: { members } })).toMatchObject({ verdict: 'hold' });
    expect(stopOf('p2', { cluster: { members }, settings: { synchronous_mode: false } })?.verdict).toBe(
      'pass',
    );
  });

  it('does not report a permanent slot as lost in a switchover', () => {
    const found = (slots: object) => {
      const obstacles = [{ code: 'PG_ARCHIVE_SLOT', subject: 'barman', message: '', remedy: '' }];
      return viewUnderPatroni(cluster, { ...view, obstacles }, sampleFacts({ settings: { slots } }))
        .obstacles;
    };
    expect(found({ barman: { type: 'physical' } })).toEqual([]);
    expect(found({ bar: { type: 'physical' } })[0]?.remedy).toContain('patronictl edit-config');
  });

  it.each([
    ['nofailover', { nofailover: true }, { reason: expect.stringMatching(/nofailover/) as string }],
    [
      'failover_priority',
      { failover_priority: 0 },
      { reason: expect.stringMatching(/nofailover/) as string },
    ],
    ['a number', { nofailover: 1 }, { reason: expect.stringMatching(/nofailover/) as string }],
    ['any string', { nofailover: 'false' }, { reason: expect.stringMatching(/nofailover/) as string }],
    [
      'numeric nostream',
      { nostream: 1 },
      { reason: expect.stringMatching(/nostream/) as string, late: true },
    ],
    ['disabled tags', { nofailover: 0, nostream: 'false', sync_priority: null }, undefined],
    ['an overriding tag', { nofailover: false, failover_priority: 0, sync_priority: 1 }, undefined],
    ['nosync', { sync_priority: '0' }, { reason: expect.stringMatching(/nosync/) as string }],
    ['nostream', { nostream: true }, { reason: expect.stringMatching(/nostream/) as string, late: true }],
    ['replicatefrom', { replicatefrom: 'p3' }, undefined],
    ['clonefrom', { clonefrom: true }, undefined],
  ])('R-ROLL-1: a tag is no blocker but can make a member non-promotable: %s', (_, tags, aside) => {
    const tagged = seen({ member: { tags } });
    expect(tagged.obstacles).toEqual([]);
    expect(findNode(tagged, 'p2')?.aside).toEqual(aside);
  });

  it('requires node addresses to match those in Patroni', () => {
    expect(seen({ member: { host: 'db-2.example' } }).obstacles).toMatchObject([
      { code: 'PATRONI_ADDRESS', node: 'p2' },
    ]);
  });

  it('R-PLAN-2: requires acknowledging an asynchronous switchover by Patroni', () => {
    const settings = { ...cluster.settings, patroni: { switchover: 'patroni' } };
    const codesOf = (mode: boolean) =>
      viewUnderPatroni(
        { ...cluster, settings },
        view,
        sampleFacts({ settings: { synchronous_mode: mode } }),
      ).obstacles.map((o) => o.acceptAs);
    expect(codesOf(true)).toEqual([]);
    expect(codesOf(false)).toEqual(['asynchronous-replication', 'switchover-by-patroni']);
  });
});
