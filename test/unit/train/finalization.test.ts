import { describe, expect, it } from 'vitest';
import { checkTrain, parseSpecs } from '../../../adapters/spec/index.js';
import { documentOf } from '../../../core/run/documents.js';
import { isApprovedByTrain } from '../../../core/train/finalization.js';
import { buildRunSpec } from '../../../core/train/upgrade.js';
import { viewOfTrain } from '../../../core/train/view.js';
import { clusterText } from '../../support/client/train-files.js';
import { cluster, createTrain, day, documentsOf, hour, minute } from './simulator.js';

const majorUpgrade = { method: 'pg-upgrade', to: '18' };
const major = { to: undefined, majorUpgrade };

function started(spec: object = {}, wave: object = {}) {
  const waves = [{ clusters: ['a', 'b'], ...wave }, { clusters: 'others' }];
  const clusters = ['a', 'b', 'c'].map((name) => cluster(name, { labels: { product: 'shop' } }));
  const train = createTrain({ ...major, waves, ...spec }, clusters);
  train.metrics = { errors: { verdict: 'fine', observed: '0' } };
  train.settle();
  return train;
}

describe('a train of major upgrades', () => {
  it('finalizes after all cutovers and the soak period, and then starts the next wave', () => {
    const train = started({}, { soak: '48h' });
    train.settle(minute);
    expect(train.cutOver('a')).toEqual(['start b']);
    train.settle(minute);
    expect([...train.cutOver('b'), ...train.settle(day)]).toEqual([]);
    expect(train.state.progress.waits).toMatchObject([{ kind: 'soak' }]);
    expect(train.settle(day)).toEqual(['finalize a']);
    expect(train.finish('a')).toEqual(['finalize b']);
    expect(train.finish('b')).toEqual(['start c']);
    train.finish('c', { plan: 'done' });
    expect(train.state.progress).toMatchObject({ status: 'completed', took: [minute, minute] });
    expect(train.toldOf('needs-person')).toEqual([]);
  });

  it.each([
    [[], ['finalize a', 'finalize b']],
    [['product'], ['finalize a']],
  ])('observes apart: %j during finalization', (apart, actions) => {
    const train = started({}, { atOnce: 2, apart });
    train.cutOver('a');
    expect(train.cutOver('b')).toEqual(actions);
  });

  it.each([
    ['retry', 'start b'],
    ['skip', 'finalize a'],
  ] as const)('keeps the old data after a rollback until a %s and a resume', (control, action) => {
    const train = started();
    train.cutOver('a');
    expect(train.finish('b', { outcome: 'rolled-back' })).toEqual([]);
    train.ask(control, { cluster: 'b' });
    expect([train.settle(30 * day), train.status()]).toEqual([[], 'halted']);
    train.ask('resume');
    expect(train.settle()).toEqual([action]);
  });

  it.each([{ lost: 2 }, { gapMs: 9000 }])('halts once, before finalization, for %j', (writes) => {
    const train = started({ halt: { writeGap: '5s', failed: 2 }, onHalt: 'finish' });
    train.cutOver('a');
    expect([train.cutOver('b', writes), train.status()]).toEqual([[], 'halted']);
    train.ask('resume');
    train.settle();
    train.finish('a');
    train.finish('b', writes);
    expect([train.state.progress.halt?.number, train.state.progress.lost]).toEqual([1, writes.lost]);
  });

  it.each(['bad', 'unknown'] as const)('does not finalize while a metric is %s', (verdict) => {
    const metric = {
      name: 'errors',
      prometheus: 'http://prometheus:9090',
      query: 'errors',
      above: 1,
      for: '24h',
    };
    const train = started({ halt: { metrics: [metric] } });
    train.cutOver('a');
    train.metrics = { errors: { verdict, observed: '2' } };
    expect([...train.cutOver('b'), ...train.settle(hour)]).toEqual([]);
    train.metrics = { errors: { verdict: 'fine', observed: '0' } };
    expect(train.settle()).toEqual(['finalize a']);
  });

  it.each([{ kind: 'late' }, { kind: 'unknown', why: 'timeout' }] as const)(
    'repeats a request that was $kind',
    (outcome) => {
      const train = started();
      const outcomes = [outcome];
      train.answer = ({ kind }) => (kind === 'finalize' ? outcomes.pop() : undefined);
      train.cutOver('a');
      expect(train.cutOver('b')).toEqual(['finalize a', 'finalize a']);
    },
  );

  it('leaves the finalization to an operator after an abort', () => {
    const train = started();
    train.cutOver('a');
    train.ask('abort');
    expect([train.cutOver('b'), train.status()]).toEqual([[], 'aborted']);
    expect(JSON.stringify(viewOfTrain(train.state))).toContain('rollgate approve CLUSTER');
  });

  it('requires a new approval for a longer outage, and rejects another kind of run', () => {
    const train = started({}, { approval: true });
    train.approve();
    expect(train.settle()).toEqual(['start a']);
    expect(train.update({ to: '18', majorUpgrade: undefined })).toBeDefined();
    train.update({ majorUpgrade: { ...majorUpgrade, cutover: { maxWritePause: '1h' } } });
    expect(train.cutOver('a')).toEqual(['plan b']);
    expect(train.state.progress.approval?.clusters).toEqual(['b']);
  });
});

describe('the documents of a train of major upgrades', () => {
  function runOf(fields: object, isApproved = false, policy?: object) {
    const spec = { waves: [{ clusters: 'others' }], ...major, ...fields };
    const text = JSON.stringify({
      apiVersion: 'rollgate/v1',
      kind: 'ReleaseTrain',
      metadata: { name: 't' },
      spec,
    });
    const { train } = checkTrain(
      parseSpecs([
        { file: 't.json', text },
        { file: 'a.yaml', text: clusterText('a') },
      ]),
    );
    return buildRunSpec(train, cluster('a', { policy }), isApproved);
  }

  it.each([true, false])('need a cutover approval unless the wave is approved (%s)', (isApproved) => {
    expect(documentOf(runOf({}, isApproved))).toMatchObject({
      cutover: { approval: !isApproved },
      approveFinalize: true,
    });
  });

  it('keep an approval of the finalization that the settings or the policy require', () => {
    const runs = [
      runOf({}),
      runOf({ majorUpgrade: { ...majorUpgrade, approvals: { before: ['finalize'] } } }),
      runOf({}, true, { approvals: ['finalize'] }),
    ];
    expect(runs.map((run) => isApprovedByTrain(run, 'accept'))).toEqual([true, false, false]);
  });

  it('lack the settings that an older worker needs for a rolling upgrade', () => {
    expect(documentsOf(major, ['a']).spec).not.toHaveProperty('upgrade');
  });

  it.each([
    [{ to: '18' }, 'spec.to'],
    [{ maintenance: {} }, 'spec.to'],
    [{ upgrade: { soak: '1h' } }, 'spec.upgrade'],
    [{ majorUpgrade: { to: '18' } }, 'method'],
    [{ majorUpgrade: { ...majorUpgrade, to: '18.4' } }, 'spec.majorUpgrade.to'],
    [{ majorUpgrade: { ...majorUpgrade, approveFinalize: false } }, 'approveFinalize'],
  ])('are rejected with %j', (fields, key) => {
    expect(() => runOf(fields)).toThrow(key);
  });
});
