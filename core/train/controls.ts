import {
  isFinished,
  isHalted,
  isInProgress,
  own,
  progressIn,
  type Said,
  statusOf,
  type Train,
  type TrainDocuments,
  type TrainState,
} from './state.js';
import { counted } from '../format.js';
import { clipped, clusterStatusLabels, some } from './words.js';

/** Names of updates and signals. */
export const trainControls = ['pause', 'resume', 'approve', 'skip', 'retry', 'abort', 'update'] as const;
export type TrainControl = (typeof trainControls)[number];

export interface TrainControlInput {
  readonly by?: string;
  readonly reason?: string;
  /** skip, retry */
  readonly cluster?: string;
  /** approve: the wave that is meant; default the one that waits. */
  readonly wave?: string;
  /** approve: the hash that was shown with what is approved. */
  readonly planHash?: string;
  /** update */
  readonly documents?: TrainDocuments;
}

/** Why a request cannot take effect now, or `undefined`. */
export function objectionToTrain(
  train: Train,
  action: TrainControl,
  input: TrainControlInput,
): string | undefined {
  const { wanted, progress } = train;
  if (progress.endedAt !== undefined) return `the train has already ended with status ${progress.status}`;
  if (wanted.aborted && !['pause', 'resume'].includes(action)) return 'the train is being aborted';
  switch (action) {
    case 'pause':
      return wanted.paused && `the train was already paused by ${wanted.paused.by}`;
    case 'resume':
      return wanted.paused || isHalted(train)
        ? undefined
        : `the train is not paused or halted (status: ${progress.status})`;
    case 'approve': {
      const { approval } = progress;
      if (!approval) return `no wave is waiting for approval (train status: ${progress.status})`;
      if ((input.wave ?? approval.wave) !== approval.wave)
        return `the pending approval is for wave ${approval.wave}, not ${input.wave ?? ''}`;
      return input.planHash === approval.hash
        ? undefined
        : `wave ${approval.wave} has plan hash ${approval.hash}, but the approval specifies ${input.planHash ?? 'no hash'}; review the current plan before approving`;
    }
    case 'skip':
    case 'retry':
      return clusterObjection(train, action, input);
    case 'abort':
      return undefined;
    case 'update': {
      // Anybody can send one.
      const { spec, fleet, packs }: Partial<TrainDocuments> = input.documents ?? {};
      return spec && fleet && packs
        ? updateObjection(train, { spec, fleet, packs })
        : 'the update request must include the ReleaseTrain and Cluster documents';
    }
  }
}

function clusterObjection(
  train: Train,
  action: 'skip' | 'retry',
  { cluster, reason = '' }: TrainControlInput,
): string | undefined {
  if (cluster === undefined) return 'the request does not specify a cluster';
  if (!train.fleet.clusters.some((c) => c.name === cluster))
    return `cluster ${cluster} is not part of this train`;
  const status = statusOf(train, cluster, progressIn(train, cluster));
  if (isInProgress(status)) {
    return `cluster ${cluster} has a run in progress; to see how to continue or stop that run, use: rollgate status ${cluster}`;
  }
  if (action === 'retry')
    return ['failed', 'refused', 'skipped'].includes(status)
      ? undefined
      : `cannot retry cluster ${cluster} because it has not failed (status: ${clusterStatusLabels[status]})`;
  if (isFinished(status))
    return `cluster ${cluster} is already ${status === 'skipped' ? 'skipped' : 'on the target version'}`;
  return reason.trim() === '' ? `skipping cluster ${cluster} requires --reason` : undefined;
}

/** What has happened stays as it was. */
function updateObjection(train: Train, { spec, fleet }: TrainDocuments): string | undefined {
  const was = train.spec;
  if (spec.name !== was.name) return `the document defines train ${spec.name}, not ${was.name}`;
  if (spec.to !== was.to || fleet.system !== train.fleet.system)
    return `cannot change the train's target from ${train.fleet.system} ${was.to} to ${fleet.system} ${spec.to}; abort this train and start a new train`;
  const touched = train.fleet.clusters.filter((c) => progressIn(train, c.name).status !== 'pending');
  const waveOf = new Map(fleet.clusters.map((c) => [c.name, c.wave]));
  const moved = touched.filter((c) => waveOf.get(c.name) !== c.wave).map((c) => c.name);
  if (moved.length > 0)
    return `cannot remove a cluster or move it to another wave if its upgrade has already started (${some(moved)}); to exclude a cluster, use rollgate train skip`;
  const lastBegun = was.waves.findLastIndex(({ name }) => own(train.progress.waves, name) !== undefined);
  const begun = was.waves.slice(0, lastBegun + 1).map((w) => w.name);
  if (begun.some((name, i) => spec.waves[i]?.name !== name))
    return `cannot rename, reorder or remove waves that have already started: ${begun.join(', ')}`;
  const before = new Map(train.fleet.clusters.map((c) => [c.name, c.wave]));
  const late = fleet.clusters.filter(
    (c) => before.get(c.name) !== c.wave && own(train.progress.waves, c.wave)?.doneAt !== undefined,
  );
  return late.length === 0
    ? undefined
    : `cannot add ${some(late.map((c) => c.name))} to a wave that has already finished; choose a later wave`;
}

/** Do what a request without an objection asks for. @returns what comes of it, in words */
export function takeControl(
  train: TrainState,
  action: TrainControl,
  input: TrainControlInput,
  at: string,
): string {
  const { wanted, progress } = train;
  const said = saidIn(input, at);
  const { cluster = '' } = input;
  wanted.revision += 1;
  switch (action) {
    case 'pause':
      wanted.paused = { ...said, revision: wanted.revision };
      return 'no new runs will start, and runs in progress will pause before their next step';
    case 'resume': {
      const ended = [
        ...(isHalted(train) ? ['the halt'] : []),
        ...(wanted.paused ? [`the pause requested by ${wanted.paused.by}`] : []),
      ];
      wanted.paused = undefined;
      wanted.endedHalt = progress.halt?.number ?? 0;
      return `cleared ${ended.join(' and ')}; runs that an operator paused individually remain paused`;
    }
    case 'approve': {
      const { clusters = [], wave = '' } = progress.approval ?? {};
      for (const name of clusters) wanted.approved[name] = progressIn(train, name).terms?.hash ?? '';
      return `approved the upgrade of ${counted(clusters.length, 'cluster')} in wave ${wave}`;
    }
    case 'skip':
      wanted.skipped[cluster] = { ...said, reason: clipped(said.reason, 120) };
      return `the train will continue without cluster ${cluster}${onceResumed(train)}`;
    case 'retry':
      Reflect.deleteProperty(wanted.skipped, cluster);
      if (progressIn(train, cluster).status !== 'pending')
        wanted.retried[cluster] = progressIn(train, cluster).attempt ?? 1;
      return `the train will schedule a new run for cluster ${cluster}${onceResumed(train)}`;
    case 'abort':
      wanted.aborted = said;
      return 'no new runs will start; the train will end when every run in progress has finished or is waiting for an operator';
    case 'update': {
      const { spec, fleet, packs } = input.documents ?? train;
      // A file that was forgotten takes its cluster out of the train, which then completes without it.
      const changes = namesOnlyIn(train.fleet, fleet, 'removed') + namesOnlyIn(fleet, train.fleet, 'added');
      Object.assign(train, { spec, fleet, packs });
      return `the train now has ${counted(fleet.clusters.length, 'cluster')} in ${counted(spec.waves.length, 'wave')}${changes}; its maintenance windows and change freezes also apply to runs in progress`;
    }
  }
}

function namesOnlyIn(one: Train['fleet'], other: Train['fleet'], words: string): string {
  const others = new Set(other.clusters.map((c) => c.name));
  const names = one.clusters.map((c) => c.name).filter((name) => !others.has(name));
  return names.length === 0 ? '' : `; ${words}: ${some(names)}`;
}

const onceResumed = (train: Train): string =>
  isHalted(train) || train.wanted.paused
    ? ` after you resume the train: rollgate train resume ${train.spec.name}`
    : '';

const saidIn = ({ by, reason }: TrainControlInput, at: string): Said => ({
  by: clipped(by ?? 'anonymous signal', 80),
  reason: clipped(reason ?? ''),
  at,
});

const keptRequests = 100;

/** @param what what came of it, or why nothing did */
export function recordRequest(
  train: Train,
  action: TrainControl,
  input: TrainControlInput,
  at: string,
  accepted: boolean,
  what: string,
): void {
  train.requests = [...train.requests, { ...saidIn(input, at), action, accepted, what: clipped(what) }].slice(
    -keptRequests,
  );
}
