import { expect, it } from 'vitest';
import { sha256 } from '../../activities/plan-facts.js';
import { planRollingUpgrade } from '../../core/kinds/rolling-upgrade/plan.js';
import {
  whyTrainRejects as objectionToTrain,
  applyTrainControl as takeControl,
} from '../../core/train/controls.js';
import { decide } from '../../core/train/decide/next.js';
import {
  applyDecision as takeDecision,
  recordOutcome as takeOutcome,
  type TrainState,
} from '../../core/train/state.js';
import { approvalTerms as termsIn } from '../../core/train/upgrade.js';
import { samplePlanInput } from '../unit/core/sample.js';
import { ofRelease, readJson } from './release.js';

interface History {
  events: { activityTaskScheduledEventAttributes?: { input: { payloads: { data: string }[] } } }[];
}

/** The state that the released workflow passed to its last activity. */
function recordedTrain(): TrainState {
  const { events } = readJson(
    ofRelease('7f9897c1', 'histories/open/train-waits-for-approval.json.gz'),
  ) as History;
  const last = events
    .flatMap((event) => event.activityTaskScheduledEventAttributes?.input.payloads ?? [])
    .at(-1);
  return (JSON.parse(Buffer.from(last?.data ?? '', 'base64').toString()) as { train: TrainState }).train;
}

it.each([
  { from: '1.0', next: ['start'] },
  { from: '1.0.1', next: [] },
])(
  'R-KEEP-2: a wave of 7f9897c1 is approved with the hash that it showed, then planned from $from',
  ({ from, next }) => {
    const train = recordedTrain();
    const dayLater = Date.parse(train.startedAt) + 86_400_000;
    const advance = () => {
      const decision = decide(train, { runs: {}, metrics: {} }, dayLater, sha256);
      if (decision) takeDecision(train, decision);
      return train.underway.map((action) => action.kind);
    };
    expect(advance()).toEqual([]);

    const approval = { wave: 'wave-2', planHash: 'cd3c794f5e38d196' };
    expect(objectionToTrain(train, 'approve', approval)).toBeUndefined();
    takeControl(train, 'approve', approval, new Date(dayLater).toISOString());
    expect(advance()).toEqual(['plan']);

    for (const action of train.underway)
      takeOutcome(train, action, { kind: 'planned', plan: 'possible', from: [from], risks: [], why: '' });
    expect(advance()).toEqual(next);
  },
);

it('R-KEEP-2: the risks that a wave approval covers keep their released values', () => {
  const plan = planRollingUpgrade(samplePlanInput());
  const { risks } = termsIn({
    ...plan,
    windows: [{ name: 'no-standby', risk: 'any text' }],
    pointOfNoReturn: 'finish',
  });
  expect(risks).toEqual(['no-standby', 'a point of no return']);
});
