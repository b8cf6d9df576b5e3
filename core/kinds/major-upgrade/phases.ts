import { counted } from '../../format.js';
import { type Direction, passedFrom, type Side, type Validation } from './migration.js';
import {
  lostSide,
  type MigrationPhase,
  migrationPhases,
  type MigrationState,
  type Progress,
} from './state.js';
import { sideName } from './words.js';

/** The phases from which each may be entered (R-MIG 1). */
const before: Readonly<Record<MigrationPhase, readonly MigrationPhase[]>> = {
  preflight: [],
  // The export is made again when the source has lost its snapshot.
  exporting: ['preflight', 'bootstrapping', 'validating-export', 'dual-writing'],
  bootstrapping: ['exporting'],
  'validating-export': ['bootstrapping'],
  // A standby is compared while the changes flow: the source would keep all of them for hours otherwise.
  'dual-writing': ['validating-export', 'bootstrapping'],
  // The comparison is made again when it has gone old or something stands in the way of the cutover.
  'validating-cutover': ['dual-writing', 'cut-back', 'awaiting-approval', 'cutting-over'],
  'awaiting-approval': ['validating-cutover'],
  'cutting-over': ['awaiting-approval'],
  observing: ['cutting-over'],
  accepted: ['observing'],
  'cut-back': ['observing'],
  // While the destination takes the writes it is not thrown away.
  discarded: migrationPhases.filter((p) => !['observing', 'accepted', 'discarded'].includes(p)),
};

/** Why a phase may not be entered now; `undefined`: it may. What must come before is checked, not assumed. */
export function objectionToPhase(state: MigrationState, next: MigrationPhase): string | undefined {
  if (!before[next].includes(state.phase)) return `cannot enter phase ${next} from phase ${state.phase}`;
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
      return objectionToCut(state, exportCut) ?? objectionToExport(state);
    case 'awaiting-approval':
    case 'cutting-over':
      return objectionTo(cutoverValidation(state), cutoverCut(state));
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
  lostSide(state) === 'source' ? undefined : objectionToCut(state, fenceCut(state));

function whyCannotValidate(state: MigrationState): string | undefined {
  if (state.authority !== 'source') return 'the target cluster is already accepting writes';
  if (state.standby && state.standby.reached !== 'compared')
    return 'the target cluster has not been validated';
  return state.phase === 'cut-back' ? objectionToCut(state, cutBackCut(state)) : undefined;
}

/** Names of the cuts: each move of the writes has its own, so that no validation serves twice. */
export const exportCut = 'at-export';
/** The snapshot that the source keeps for the copy, until the copy has been compared. */
export const exportHold = 'export';
export const cutoverCut = ({ switches }: Pick<MigrationState, 'switches'>): string =>
  `before-cutover-${1 + cutovers({ switches })}`;
export const fenceCut = ({ switches }: Pick<MigrationState, 'switches'>): string =>
  `cutover-${cutovers({ switches })}`;

/** Both copies as they were when the writes came back last. */
export const cutBackCut = ({ switches }: Pick<MigrationState, 'switches'>): string =>
  `cut-back-${cutovers({ switches })}`;

/** The comparison by which the next cutover is allowed: the latest since the writes moved last. */
export function cutoverValidation(
  state: Pick<MigrationState, 'switches' | 'validations'>,
): Validation | undefined {
  const cuts = [cutBackCut(state), cutoverCut(state)];
  return state.validations.findLast((v) => cuts.includes(v.cut));
}

/** How often the writes have moved to the destination. */
export const cutovers = ({ switches }: Pick<MigrationState, 'switches'>): number =>
  switches.filter((s) => s.direction === 'forward' && s.result === 'done').length;

/** The direction in which changes flow, so that a cut can be made; `undefined`: none, or writes are moving. */
export function flowing({
  phase,
  standby,
}: Pick<MigrationState, 'phase' | 'standby'>): Direction | undefined {
  if (phase === 'dual-writing' && standby?.reached === 'checked') return 'forward';
  if (phase === 'observing') return 'back';
  const forward: readonly MigrationPhase[] = ['validating-cutover', 'awaiting-approval', 'cut-back'];
  return forward.includes(phase) ? 'forward' : undefined;
}

/** The latest comparison of a cut. */
export const validationOf = (
  { validations }: Pick<MigrationState, 'validations'>,
  cut: string,
): Validation | undefined => validations.findLast((v) => v.cut === cut);

const objectionToCut = (state: MigrationState, cut: string): string | undefined =>
  objectionTo(validationOf(state, cut), cut);

function objectionTo(found: Validation | undefined, wanted: string): string | undefined {
  if (!found) return `the clusters have not been compared at validation snapshot ${wanted}`;
  return passedFrom(found)
    ? undefined
    : `validation ${found.cut} found ${counted(found.mismatches, 'mismatched row')}`;
}

/** A comparison at one export says nothing of a later export. */
function objectionToExport(state: MigrationState): string | undefined {
  const found = validationOf(state, exportCut);
  return found?.position.text === state.export?.position.text
    ? undefined
    : 'the last validation used a different snapshot than the current copy';
}
