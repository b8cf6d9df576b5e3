import {
  type ChangingActivities,
  failedWith,
  type GroupId,
  type MigrationChangingActivities,
  type NodeId,
  type Outcome,
  outcomeOf,
  type SwitchoverStep,
} from '../../../core/index.js';
import type { PlannedFault } from '../../faults.js';
import type { Sample, ScenarioContext, ScenarioResult, ScenarioSteps } from '../run.js';

/** Where a run is disturbed. */
export interface Disturbed {
  readonly activities: readonly (keyof ChangingActivities | keyof MigrationChangingActivities)[];
  /** Of the first switchover: from which node, and the steps that the one activity takes on its way. */
  readonly switchover?: { readonly from: NodeId; readonly steps: readonly SwitchoverStep['kind'][] };
  /** Those of the activities that are disturbed once more, at their first call in a later group. */
  readonly again?: { readonly group: GroupId; readonly activities: Disturbed['activities'] };
}

export const storageActivities = [
  'exportStorage',
  'makeStorage',
  'compareStorage',
  'feedStorage',
  'cutOverStorage',
  'dropStorage',
] as const;

/** A run that is disturbed around each of its activities, and how it must end whatever happens. */
export interface CrashScenario extends Disturbed {
  readonly title: string;
  /** `objections`: what is not as it must be after the run; none when all is well. */
  run(faults: readonly PlannedFault[]): Promise<{ result: ScenarioResult; objections: readonly string[] }>;
}

/** Adds an objection where what was seen is not what was wanted. */
export type Expect = (what: string, seen: unknown, wanted: unknown) => void;

/** What the scenarios of all kinds of run have in common. */
export interface CrashEnd extends Disturbed {
  readonly title: string;
  readonly outcome: Outcome;
}

/**
 * A scenario from the run that it makes and from what only its kind of run can judge. What holds for every run is
 * judged here: its outcome, that no acknowledged write is lost, that nothing stays borrowed or undone.
 */
export const crashScenario = <S extends Sample>(
  { title, activities, switchover, again, outcome }: CrashEnd,
  options: {
    run(steps: Pick<ScenarioSteps<S>, 'faults' | 'after'>): Promise<ScenarioResult>;
    judge(expect: Expect, context: ScenarioContext<S>, result: ScenarioResult): Promise<void>;
    /** `false`: the run has no probe, or ends before it has one. */
    readonly proven?: boolean;
    /** What nobody but an operator can finish; default nothing. */
    readonly leftUndone?: readonly string[];
  },
): CrashScenario => ({
  title,
  activities,
  ...(switchover && { switchover }),
  ...(again && { again }),
  run: async (faults) => {
    const objections: string[] = [];
    const expect: Expect = (what, seen, wanted) => {
      if (JSON.stringify(seen) === JSON.stringify(wanted)) return;
      objections.push(`${what}: ${JSON.stringify(seen)} instead of ${JSON.stringify(wanted)}`);
    };
    const result = await options.run({
      faults,
      after: async (context, ended) => {
        const { state } = ended;
        // The cluster is gone when somebody reads this.
        const why = state.cause ?? failedWith(state);
        expect(
          `outcome${why ? ` (${why.step ?? ''} ${why.code}: ${why.message})` : ''}`,
          outcomeOf(state),
          outcome,
        );
        if (options.proven !== false) {
          expect('lost writes', state.writes?.lost, 0);
          expect('writes were acknowledged', (state.writes?.acknowledged ?? 0) > 0, true);
        }
        const borrowed = state.borrowed.map((b) => b.id);
        expect('borrowed at the end', borrowed, []);
        const undone = state.leftUndone.map(
          ({ what }) => options.leftUndone?.find((name) => what.includes(name)) ?? what,
        );
        expect('left undone', undone, options.leftUndone ?? []);
        await options.judge(expect, context, ended);
      },
    });
    return { result, objections };
  },
});

/** The worker is killed directly before and directly after the first call of each activity, and in a switchover at each step. */
export const everyBoundary = (where: Disturbed): PlannedFault[] =>
  firstCalls(where).flatMap((call) => [
    { ...call, at: 'before' as const },
    ...(call.activity === 'settlePrimary' ? (where.switchover?.steps ?? []) : []).map((step) => ({
      ...call,
      step,
      at: 'during' as const,
    })),
    { ...call, at: 'after' as const },
  ]);

/** The first call of each activity takes effect, and Temporal does not learn of it. */
export const everyReply = (where: Disturbed): PlannedFault[] =>
  firstCalls(where).map((call) => ({ ...call, at: 'reply' as const }));

/** The worker is frozen in the first call of each activity, and in a switchover before each step. */
export const everyFreeze = (where: Disturbed): PlannedFault[] =>
  firstCalls(where).flatMap((call) =>
    call.activity === 'settlePrimary' && where.switchover
      ? where.switchover.steps.map((step) => ({ ...call, step, at: 'frozen' as const }))
      : [{ ...call, at: 'frozen' as const }],
  );

/** That of a switchover is not the first one that only sees that all is well. */
const firstCalls = ({ activities, switchover, again }: Disturbed) => [
  ...activities.map((activity) => ({
    activity,
    nth: 1,
    ...(activity === 'settlePrimary' && switchover && { node: switchover.from }),
  })),
  ...(again?.activities.map((activity) => ({ activity, nth: 1, group: again.group })) ?? []),
];
