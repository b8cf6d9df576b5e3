import { describe, expect, it } from 'vitest';
import { clustersOf, clusterStatusLine, sumProbeResults } from '../../../core/train/view.js';
import { day, hour, minute, numbered, createTrain } from './simulator.js';

const three = { waves: [{ clusters: 'others', atOnce: 3 }] };
const failed = { outcome: 'failed', why: 'a node is gone' } as const;

describe('run outcomes', () => {
  it('R-TRAIN-3: stores reasons for the first failures and points to rollgate status for the rest', () => {
    const train = createTrain(
      { waves: [{ clusters: 'others', atOnce: 40 }], halt: { failed: 100 } },
      numbered(40),
    );
    train.settle();
    for (const name of numbered(39)) train.end(name, { ...failed, acknowledged: 10 });
    train.settle();
    const shown = (): string[] => clustersOf(train.state).map((c) => clusterStatusLine(train.state, c).text);
    expect(shown().slice(29, 31)).toEqual([
      'failed: the run failed: a node is gone',
      expect.stringMatching(/^failed: .*rollgate status db-30$/),
    ]);
    expect(sumProbeResults(train.state)?.acknowledged).toBe(390);
    train.ask('skip', { cluster: 'db-0' });
    train.finish('db-39', failed);
    expect(shown().at(-1)).toBe('failed: the run failed: a node is gone');
    train.ask('retry', { cluster: 'db-30' });
    expect(train.settle()).toEqual(['start db-30']);
    expect(train.state.wanted.retried).toEqual({});
  });

  it('R-TRAIN-4: unavailable receivers share a bounded outbox, and completion is the last event', () => {
    const notify = ['a', 'b', 'up'].map((name) => ({ webhook: `https://ops.example/${name}` }));
    const waves = numbered(15).map((name) => ({ clusters: [name] }));
    const train = createTrain({ waves, notify }, numbered(15));
    train.answer = (action) =>
      action.kind === 'notify' && action.to.webhook !== notify[2]?.webhook
        ? { kind: 'unknown', why: 'down' }
        : undefined;
    train.settle();
    for (const name of numbered(15)) train.finish(name);
    const { outbox, events } = train.state.progress;
    expect([outbox.length, train.told.length]).toEqual([20, 16]);
    expect(events.at(-1)?.text).toBe('Train completed (15 clusters: 15 upgraded)');
  });

  it('R-TRAIN-3, failure 7: a lost write pauses active runs, starts none and notifies once', () => {
    const train = createTrain(
      { waves: [{ clusters: 'others', atOnce: 4 }], halt: { failed: 50 }, onHalt: 'finish' },
      numbered(6),
    );
    train.settle();
    expect(train.finish('db-0', { ...failed, lost: 2 })).toEqual(['hold db-1', 'hold db-2', 'hold db-3']);
    for (const name of ['db-1', 'db-2', 'db-3']) train.waits(name, 'paused');
    expect(train.settle(30 * day)).toEqual([]);
    expect(train.told).toMatchObject([{ kind: 'halted', text: /db-0 lost 2 acknowledged writes/ }]);
    train.ask('resume');
    train.decide();
    for (const name of ['db-1', 'db-2', 'db-3']) train.waits(name);
    train.settle();
    expect(train.statusOf('db-4')).toBe('running');
    expect(train.told).toHaveLength(1);
  });

  it('R-TRAIN-3: a completed run that lost writes counts as failed, and a retry keeps the count', () => {
    const train = createTrain({}, ['a']);
    train.settle();
    train.finish('a', { lost: 2 });
    expect([train.statusOf('a'), train.status()]).toEqual(['failed', 'halted']);
    train.ask('retry', { cluster: 'a' });
    expect(train.settle()).toEqual([]);
    train.ask('resume');
    train.settle();
    train.finish('a', { plan: 'done' });
    expect(train.told.at(-1)?.text).toMatch(/completed .*; 2 acknowledged writes lost$/);
  });

  it.each([
    [1, 1],
    [3, 3],
    ['10%', 2],
    ['11%', 3],
    ['1%', 1],
  ])('R-TRAIN-3: with failed: %s, twenty clusters halt at failure %i', (limit, count) => {
    const train = createTrain({ halt: { failed: limit } }, numbered(20));
    train.settle();
    const statuses = numbered(count).map((name) => (train.finish(name, failed), train.status()));
    expect(statuses).toEqual([...Array<string>(count - 1).fill('running'), 'halted']);
  });

  it('R-TRAIN-3: halts again only for a new failure, and ignores skipped clusters', () => {
    const train = createTrain({ halt: { failed: 2 } }, numbered(6));
    train.settle();
    train.finish('db-0', failed);
    train.ask('skip', { cluster: 'db-0' });
    expect(train.finish('db-1', failed)).toEqual(['start db-2']);
    expect(train.finish('db-2', { outcome: 'rolled-back' })).toEqual([]);
    train.ask('resume');
    expect(train.settle()).toEqual(['start db-3']);
    expect(train.finish('db-3', failed)).toEqual([]);
    expect(train.toldOf('halted')).toHaveLength(2);
  });

  it('R-TRAIN-3: failures below the limit still block the next wave', () => {
    const train = createTrain({ waves: [{ clusters: ['a'] }, { clusters: ['b'] }], halt: { failed: 5 } }, [
      'a',
      'b',
    ]);
    train.settle();
    train.finish('a', failed);
    expect(train.settle(40 * day)).toEqual([]);
    expect(train.toldOf('needs-person')).toMatchObject([
      {
        commands: [
          'rollgate status a',
          'rollgate train retry minor a',
          expect.stringContaining('skip minor a'),
        ],
      },
    ]);
  });

  it('R-TRAIN-3: a long write gap halts the train, and onHalt: finish lets active runs continue', () => {
    const train = createTrain({ ...three, halt: { writeGap: '5s' }, onHalt: 'finish' }, numbered(5));
    train.settle();
    expect(train.finish('db-0', { gapMs: 5000 })).toEqual(['start db-3']);
    expect(train.finish('db-1', { gapMs: 5001 })).toEqual([]);
    expect(train.waitsFor()).toEqual([expect.stringMatching(/^halt: .*db-1 .*5001 ms.* 5s/)]);
  });

  it('R-TRAIN-3, failure 8: a terminated or deleted run counts as failed', () => {
    const train = createTrain(three, numbered(4));
    train.settle();
    train.end('db-0', { outcome: 'cut-off', plan: undefined });
    train.runs.delete('db-1');
    train.runs.set('db-2', { kind: 'busy' });
    expect(train.settle()).toEqual([]);
    expect(numbered(4).map(train.statusOf)).toEqual(['failed', 'failed', 'failed', 'pending']);
    expect(train.waitsFor()).toEqual([
      expect.stringMatching(/^halt: db-0: .*terminated.*; db-1: .*no longer exists/),
    ]);
  });

  it('R-TRAIN-3, failure 8: halts once each time a run becomes blocked', () => {
    const train = createTrain({}, ['a', 'b']);
    train.settle();
    train.waits('a', 'blocked');
    expect(train.settle()).toEqual(['hold a']);
    expect(train.ask('skip', { cluster: 'a' })).toMatch(/in progress.*rollgate status a/);
    train.ask('resume');
    expect(train.settle(2 * day)).toEqual(['release a']);
    expect(train.waitsFor()).toEqual(['person: a needs attention']);
    train.waits('a');
    train.settle();
    train.waits('a', 'blocked');
    train.settle();
    expect(train.told.map((m) => m.kind)).toEqual(['halted', 'halted']);
  });

  it('R-TRAIN-3: resends an unconfirmed pause, but not one that an operator lifted', () => {
    const train = createTrain({}, ['a']);
    train.settle();
    train.ask('pause');
    let failures = 1;
    train.answer = () => (failures-- > 0 ? { kind: 'unknown', why: 'no answer' } : undefined);
    expect(train.settle()).toEqual(['hold a', 'hold a']);
    train.waits('a', 'paused');
    train.settle();
    train.waits('a');
    expect(train.settle(hour)).toEqual([]);
  });

  it("R-TRAIN-3, R-TRAIN-4: starts nothing and raises no alert while a resumed run's status is unknown", () => {
    const train = createTrain(three, numbered(4));
    train.settle();
    train.ask('pause');
    train.waits('db-0', 'paused');
    train.settle();
    train.ask('resume');
    train.runs.set('db-0', { kind: 'unknown', why: 'deadline exceeded' });
    train.end('db-1');
    expect(train.settle()).toEqual(['release db-0', 'release db-2']);
    expect(train.waitsFor()).toEqual([expect.stringMatching(/^unknown: .*db-0 .*: deadline exceeded/)]);
  });
});

describe('metrics', () => {
  const watched = () => {
    const metrics = [
      { name: 'burn', prometheus: 'http://prometheus.example', query: 'up', above: 2, for: '5m' },
    ];
    const train = createTrain({ halt: { metrics } }, ['a', 'b']);
    const says = (verdict: 'fine' | 'bad' | 'unknown', afterMs = 0): string[] => {
      train.metrics = {
        burn: { verdict, observed: verdict === 'unknown' ? 'no series' : `${train.now}, above 2` },
      };
      return train.settle(afterMs);
    };
    return { train, says };
  };

  it('R-TRAIN-3, R-TRAIN-4, failure 9: an unavailable metric delays starts and alerts once after an hour', () => {
    const { train, says } = watched();
    expect([says('unknown'), says('unknown', hour - 1)].flat()).toEqual([]);
    expect(train.told).toEqual([]);
    expect([says('unknown', 1), says('unknown', 9 * day)].flat()).toEqual([]);
    expect(train.told).toMatchObject([{ kind: 'needs-person', text: /"burn" is unavailable: no series/ }]);
    expect(says('fine')).toEqual(['start a']);
  });

  it('R-TRAIN-3, failure 9: a brief breach only delays starts', () => {
    const { says } = watched();
    expect([says('bad'), says('bad', 5 * minute - 1)].flat()).toEqual([]);
    expect(says('fine', 1)).toEqual(['start a']);
    expect(says('bad', minute)).toEqual([]);
  });

  it('R-TRAIN-3, failure 9: a sustained breach halts despite data gaps, and recovery does not resume', () => {
    const { train, says } = watched();
    says('fine');
    expect([says('bad'), says('unknown', 4 * minute), says('bad', minute)].flat()).toEqual(['hold a']);
    expect(says('fine', day)).toEqual([]);
    expect(train.status()).toBe('halted');
  });

  it('R-TRAIN-3, failure 9: resume starts nothing during a breach', () => {
    const { train, says } = watched();
    says('bad');
    says('bad', 5 * minute);
    train.ask('resume');
    expect(says('bad', minute)).toEqual([]);
    expect(train.status()).toBe('waiting');
  });
});

describe('notifications', () => {
  it('R-TRAIN-4, failure 14: a receiver outage blocks nothing, and retries keep their order and IDs', () => {
    const notify = [{ webhook: 'https://ops.example/hook' }, { slack: 'env:SLACK' }];
    const train = createTrain(
      { notify, waves: [{ clusters: ['a'] }, { clusters: ['b'] }, { clusters: ['c'] }] },
      ['a', 'b', 'c'],
    );
    const tried: string[] = [];
    train.answer = (action) =>
      action.kind === 'notify' && action.to.webhook
        ? (tried.push(action.message.id), { kind: 'unknown', why: '503' })
        : undefined;
    train.settle();
    expect([train.finish('a'), train.finish('b')].flat()).toEqual(['start b', 'start c']);
    for (let i = 0; i < 24 * 12; i++) train.settle(5 * minute);
    const ids = train.told.splice(0).map((m) => m.id);
    expect(ids).toHaveLength(2);
    expect([...new Set(tried)]).toEqual(ids.slice(0, 1));
    expect(tried.length).toBeLessThan(110);
    train.answer = () => undefined;
    train.settle(15 * minute);
    expect(train.told.map((m) => m.id)).toEqual(ids);
  });

  it('R-TRAIN-4, failure 14: a train closes even if its last notification is undeliverable', () => {
    const train = createTrain({}, ['a']);
    train.answer = (action) => (action.kind === 'notify' ? { kind: 'unknown', why: '503' } : undefined);
    train.settle();
    train.finish('a');
    expect(train.state.progress.isOver).toBeUndefined();
    train.settle(16 * minute);
    expect(train.state.progress.isOver).toBe(true);
  });

  it('R-TRAIN-4, failure 14: 300 clusters send two notifications on success, or one per hour on failure', () => {
    const count = (how: object): number => {
      const train = createTrain(
        { waves: [{ clusters: 'others', atOnce: 10 }], halt: { failed: 1000 } },
        numbered(300),
      );
      train.settle();
      for (let ten = 0; ten < 300; ten += 10) {
        train.now += 10 * minute;
        for (const name of numbered(300).slice(ten, ten + 10)) train.end(name, how);
        train.settle();
      }
      return train.told.length;
    };
    expect([count({}), count(failed)]).toEqual([2, 5]);
  });
});
