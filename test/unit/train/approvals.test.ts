import { describe, expect, it } from 'vitest';
import { cluster, day, documentsOf, hour, numbered, createTrain } from './simulator.js';

const written = { waves: [{ name: 'rest', clusters: 'others', approval: true }] };
const asking = (clusters = ['a', 'b']) => {
  const train = createTrain(written, clusters);
  train.settle();
  return train;
};

describe('wave approval', () => {
  it('R-TRAIN-3, R-TRAIN-4: is requested after planning, lists versions and risks, and is never automatic', () => {
    const train = createTrain(written, numbered(25));
    train.plans = (name) => (name === 'db-0' ? { plan: 'done' } : { risks: ['asynchronous-replication'] });
    expect(train.decide()).toHaveLength(10);
    expect(train.ask('approve')).toMatch(/no wave/);
    train.settle();
    expect(train.settle(365 * day)).toEqual([]);
    expect(train.told).toMatchObject([
      {
        text: expect.stringMatching(
          /db-1, db-2, db-3 and 21 more from 17.5 to 17.10.*asynchronous-replication/,
        ) as string,
        commands: [
          `rollgate train approve minor --wave rest --plan-hash ${train.state.progress.approval?.hash ?? ''}`,
        ],
      },
    ]);
  });

  it('R-TRAIN-3: requires the pending plan hash and wave', () => {
    const train = asking();
    expect(train.ask('approve')).toMatch(/no hash/);
    expect(train.ask('approve', { planHash: 'another' })).toMatch(/plan hash .* another/);
    expect(train.ask('approve', { planHash: train.state.progress.approval?.hash, wave: 'canary' })).toMatch(
      /not canary/,
    );
    expect(train.settle()).toEqual([]);
    expect(train.approve()).toBeUndefined();
    expect(train.decide()).toMatchObject([{ kind: 'start', cluster: 'a', isApproved: true }]);
  });

  it('R-TRAIN-3: stays valid for weeks if the versions and risks are unchanged', () => {
    const train = asking();
    train.approve();
    expect(train.settle(20 * day)).toEqual(['plan a', 'start a']);
    expect(train.toldOf('approval-wanted')).toHaveLength(1);
  });

  it.each([
    ['version', { from: ['17.7'] }],
    ['risks', { risks: ['a point of no return'] }],
  ])('R-TRAIN-3: lapses only for a cluster whose %s changed', (_what, changed) => {
    const train = asking();
    const { hash } = train.state.progress.approval ?? {};
    train.approve();
    train.plans = (name) => (name === 'a' ? changed : {});
    expect(train.settle(day)).toEqual(['plan a', 'plan b', 'start b']);
    expect(train.finish('b')).toEqual([]);
    expect(train.state.progress.approval?.clusters).toEqual(['a']);
    expect(train.ask('approve', { planHash: hash })).toContain(hash);
    train.approve();
    expect(train.settle()).toEqual(['start a']);
  });

  it('R-TRAIN-4, failure 14: is requested once if it lapses for many clusters', () => {
    const train = asking(numbered(60));
    train.approve();
    train.plans = (name) => (Number(name.slice(3)) % 2 === 0 ? { from: ['17.7'] } : {});
    train.settle(day);
    expect(train.state.progress.approval?.clusters).toHaveLength(30);
    expect(train.toldOf('approval-wanted')).toHaveLength(2);
  });

  it('R-TRAIN-3, failure 10: requires a new plan if the last one was queued for days', () => {
    const train = asking();
    train.approve();
    train.now += day;
    expect(train.decide()).toMatchObject([{ kind: 'plan', cluster: 'a' }]);
    expect(train.settle(3 * day)).toEqual(['plan a', 'start a']);
  });

  it('R-TRAIN-3, failure 15: lapses if settings or acknowledged risks change, but not labels or freezes', () => {
    const after = (changes: object, a: object): unknown => {
      const train = asking();
      train.approve();
      train.update(changes, [cluster('a', a), 'b']);
      train.settle();
      return train.state.progress.approval?.clusters;
    };
    expect(after({}, { settings: { database: 'other' } })).toEqual(['a']);
    expect(after({ upgrade: { accept: ['asynchronous-replication'] } }, {})).toEqual(['a', 'b']);
    expect(
      after({}, { labels: { team: 'x' }, freezes: [{ from: '2028-01-01', to: '2028-01-02' }] }),
    ).toBeUndefined();
  });

  it('R-TRAIN-3: does not cover a cluster that joins later', () => {
    const train = asking(['a']);
    train.approve();
    train.update({}, ['new', 'a']);
    expect(train.settle()).toEqual(['plan new', 'start a']);
    expect(train.finish('a')).toEqual([]);
  });

  it('R-TRAIN-1, failure 15: discards a plan whose cluster spec has been replaced', () => {
    const train = createTrain(written, ['a']);
    train.decide();
    train.update({}, [cluster('a', { settings: { database: 'other' } })]);
    const answers = [{ plan: 'done' } as const];
    train.plans = () => answers.pop() ?? {};
    expect(train.settle()).toEqual(['plan a']);
    expect(train.statusOf('a')).toBe('pending');
  });

  it('R-TRAIN-1, failure 2: replans after an external run and detects an upgraded cluster', () => {
    const train = asking(['a']);
    train.approve();
    train.runs.set('a', { kind: 'busy' });
    expect(train.settle()).toEqual(['start a']);
    train.runs.delete('a');
    train.plans = () => ({ plan: 'done' });
    expect(train.settle()).toEqual(['plan a']);
    expect([train.statusOf('a'), train.status()]).toEqual(['already', 'completed']);
  });

  it('R-TRAIN-3: a refused plan halts the train before any change', () => {
    const train = createTrain(written, ['a', 'b']);
    train.plans = (name) => (name === 'b' ? { plan: 'refused', why: 'NO_QUORUM' } : {});
    train.settle();
    train.approve();
    expect(train.settle(hour)).toEqual([]);
    expect(train.waitsFor()).toEqual(['halt: plan refused for b: NO_QUORUM']);
  });
});

describe('an update', () => {
  const [one, two, three] = [
    { name: 'one', clusters: ['a'] },
    { name: 'two', clusters: ['b', 'c'] },
    { name: 'three', clusters: 'others' },
  ];
  const all = ['a', 'b', 'c', 'd'];
  const inSecondWave = () => {
    const train = createTrain({ waves: [one, two, three] }, all);
    train.settle();
    train.finish('a');
    return train;
  };

  it.each([
    [{ name: 'major' }, all, /major, not minor/],
    [{ to: '17.11' }, all, /17.10 to postgres 17.11/],
    [{}, all.map((name) => cluster(name, { system: 'etcd' })), /to etcd 17.10/],
    [{ waves: [one, { ...two, clusters: ['c'] }, three] }, all, /already started \(b\)/],
    [{}, ['b', 'c', 'd'], /already started \(a\)/],
    [{ waves: [two, one, three] }, all, /reorder .*: one, two/],
    [{ waves: [{ ...one, clusters: ['a', 'd'] }, two] }, all, /add d .* finished/],
  ])('R-TRAIN-1: cannot contradict what has already started: %j', (changes, clusters, refusal) => {
    expect(inSecondWave().update(changes, clusters)).toMatch(refusal);
  });

  it('R-TRAIN-1: is rejected if its documents are missing or incomplete', () => {
    const { spec, fleet } = documentsOf({}, all);
    expect(inSecondWave().ask('update')).toContain('must include');
    expect(inSecondWave().ask('update', { documents: { spec, fleet } as never })).toContain('must include');
  });

  it('R-TRAIN-1: applies to clusters that have not started', () => {
    const train = inSecondWave();
    expect(
      train.update({ waves: [one, { ...two, clusters: ['b', 'new'], atOnce: 2 }, three] }, [
        'a',
        'b',
        'c',
        'new',
      ]),
    ).toBeUndefined();
    expect(train.settle()).toEqual(['start new']);
  });

  it('R-TRAIN-1: records the removed and added clusters', () => {
    const train = inSecondWave();
    train.update({}, ['a', 'b', 'c', 'new']);
    expect(train.state.requests.at(-1)?.what).toContain('3 waves; removed: d; added: new;');
    train.update({}, ['a', 'b', 'c', 'new']);
    expect(train.state.requests.at(-1)?.what).toMatch(/3 waves; (?!removed|added)/);
  });

  it('R-TRAIN-1: is rejected after an abort, which allows only pause and resume', () => {
    const train = inSecondWave();
    train.ask('abort');
    expect([
      train.update({}),
      train.ask('skip', { cluster: 'd' }),
      train.ask('pause'),
      train.ask('resume'),
    ]).toEqual(['the train is being aborted', 'the train is being aborted', undefined, undefined]);
    train.finish('b');
    expect(train.ask('pause')).toMatch(/ended .* aborted/);
  });
});
