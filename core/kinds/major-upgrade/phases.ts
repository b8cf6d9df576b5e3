import { counted } from '../../format.js';
import { type Direction, passedFrom, type Side, type Validation } from './migration.js';
import {
  lostSide,
  type MigrationPhase,
  migrationPhases,
  type MigrationState,
  type Progress,
} from './state.js';
import { sideName } from './labels.js';

/*
 * The state machine of a major upgrade. The run takes a snapshot of the source (`exporting`), builds the
 * target (`bootstrapping`), validates the copy, and replicates changes (`dual-writing`). It then validates
 * again, waits for approval, cuts over, and monitors the target (`observing`) until it is finalized
 * (`accepted`). A rollback after the cutover leads to `cut-back`, from which the run can cut over again or be
 * discarded.
 *
 * A validation compares matching snapshots of both clusters. Its name includes the number of the cutover, so
 * that one validation cannot authorize two cutovers:
 *
 *   validation        accepts writes afterward (`authority`)  a passed validation permits
 *   at-export         source                                  dual-writing
 *   before-cutover-1  source                                  the first cutover
 *   cutover-1         destination (the target)                accepted
 *   cut-back-1        source                                  validating-cutover and the second cutover
 *   before-cutover-2  source                                  the second cutover, superseding cut-back-1
 *
 * A target built from a physical standby has `standby` instead of `export` and `copy`, and skips
 * `validating-export`. Within `dual-writing`, `standby.reached` advances from `upgraded` (data files) through
 * `flowing` (replicating) and `checked` (indexes) to `compared` (validated).
 */

/** The phases from which each phase can be entered. See R-MIG 1 in test/RULES.md. */
const predecessors: Readonly<Record<MigrationPhase, readonly MigrationPhase[]>> = {
  preflight: [],
  // The export is repeated if the source loses its snapshot.
  exporting: ['preflight', 'bootstrapping', 'validating-export', 'dual-writing'],
  bootstrapping: ['exporting'],
  'validating-export': ['bootstrapping'],
  // A target built from a standby is validated after replication starts. Otherwise, the source would retain
  // WAL for hours.
  'dual-writing': ['validating-export', 'bootstrapping'],
  // The validation is repeated if it has expired or the cutover was blocked.
  'validating-cutover': ['dual-writing', 'cut-back', 'awaiting-approval', 'cutting-over'],
  'awaiting-approval': ['validating-cutover'],
  'cutting-over': ['awaiting-approval'],
  observing: ['cutting-over'],
  accepted: ['observing'],
  'cut-back': ['observing'],
  // The target cannot be discarded while it accepts writes.
  discarded: migrationPhases.filter((p) => !['observing', 'accepted', 'discarded'].includes(p)),
};

export function whyCannotEnterPhase(state: MigrationState, next: MigrationPhase): string | undefined {
  if (!predecessors[next].includes(state.phase))
    return `cannot enter phase ${next} from phase ${state.phase}`;
  switch (next) {
    case 'preflight':
    case 'exporting':
      return undefined;
    case 'validating-cutover':
      return whyCannotValidate(state);
    case 'bootstrapping':
      return (state.export ?? state.standby)
        ? undefined
        : 'no snapshot has been exported from the source cluster';
    case 'validating-export':
      return isComplete(state.copy) ? undefined : 'the initial copy is incomplete';
    case 'dual-writing':
      if (state.phase === 'bootstrapping')
        return state.standby?.reached === 'upgraded'
          ? undefined
          : `cannot enter phase ${next} from phase ${state.phase}`;
      return whyNotValidated(state, copyValidationName) ?? whyExportStale(state);
    case 'awaiting-approval':
    case 'cutting-over':
      return whyNotPassed(cutoverValidation(state), preCutoverValidationName(state));
    case 'observing':
      return whyNotWritable(state, 'destination');
    case 'accepted':
      return whyNotWritable(state, 'destination') ?? whyCutoverUnverified(state);
    case 'cut-back':
      return whyNotWritable(state, 'source');
    case 'discarded':
      return state.authority === 'source'
        ? undefined
        : 'the upgrade cannot be discarded while the target cluster is accepting writes';
  }
}

const isComplete = (copy: Progress | undefined): boolean =>
  copy?.endedAt !== undefined && copy.done === copy.ranges;

const whyNotWritable = ({ authority }: MigrationState, side: Side): string | undefined =>
  authority === side ? undefined : `the ${sideName(side)} cluster is not accepting writes`;

/** A lost source cannot be compared with the target, so its loss waives the validation. */
const whyCutoverUnverified = (state: MigrationState): string | undefined =>
  lostSide(state) === 'source' ? undefined : whyNotValidated(state, postCutoverValidationName(state));

function whyCannotValidate(state: MigrationState): string | undefined {
  if (state.authority !== 'source') return 'the target cluster is already accepting writes';
  if (state.standby && state.standby.reached !== 'compared')
    return 'the target cluster has not been validated';
  return state.phase === 'cut-back' ? whyNotValidated(state, failbackValidationName(state)) : undefined;
}

export const copyValidationName = 'at-export';
/** The name of the source snapshot that is kept open until the initial copy has been validated. */
export const exportSnapshotName = 'export';
export const preCutoverValidationName = ({ switches }: Pick<MigrationState, 'switches'>): string =>
  `before-cutover-${1 + countCutovers({ switches })}`;
/** Returns the name of the validation of the snapshots taken during the latest cutover. */
export const postCutoverValidationName = ({ switches }: Pick<MigrationState, 'switches'>): string =>
  `cutover-${countCutovers({ switches })}`;

/** Returns the name of the validation of the snapshots taken during the latest failback. */
export const failbackValidationName = ({ switches }: Pick<MigrationState, 'switches'>): string =>
  `cut-back-${countCutovers({ switches })}`;

/**
 * Returns the validation for the next cutover, which is the latest since writes last moved, if there is one.
 */
export function cutoverValidation(
  state: Pick<MigrationState, 'switches' | 'validations'>,
): Validation | undefined {
  const names = [failbackValidationName(state), preCutoverValidationName(state)];
  return state.validations.findLast((v) => names.includes(v.cut));
}

export const countCutovers = ({ switches }: Pick<MigrationState, 'switches'>): number =>
  switches.filter((s) => s.direction === 'forward' && s.result === 'done').length;

/** Returns `undefined` if validation must wait because replication is not ready or a cutover is in progress. */
export function replicationDirection(
  state: Pick<MigrationState, 'phase' | 'standby'>,
): Direction | undefined {
  const { phase, standby } = state;
  if (phase === 'dual-writing' && standby?.reached === 'checked') return 'forward';
  if (phase === 'observing') return 'back';
  const forward: readonly MigrationPhase[] = ['validating-cutover', 'awaiting-approval', 'cut-back'];
  return forward.includes(phase) ? 'forward' : undefined;
}

export const validationOf = (
  { validations }: Pick<MigrationState, 'validations'>,
  name: string,
): Validation | undefined => validations.findLast((v) => v.cut === name);

const whyNotValidated = (state: MigrationState, name: string): string | undefined =>
  whyNotPassed(validationOf(state, name), name);

function whyNotPassed(validation: Validation | undefined, name: string): string | undefined {
  if (!validation) return `the clusters have not been compared at validation snapshot ${name}`;
  return passedFrom(validation)
    ? undefined
    : `validation ${validation.cut} found ${counted(validation.mismatches, 'mismatched row')}`;
}

function whyExportStale(state: MigrationState): string | undefined {
  const validation = validationOf(state, copyValidationName);
  return validation?.position.text === state.export?.position.text
    ? undefined
    : 'the last validation used a different snapshot than the current copy';
}
