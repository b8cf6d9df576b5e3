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
import { clipped, counted, some } from './words.js';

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
  if (progress.endedAt !== undefined) return `the train is over (${progress.status})`;
  if (wanted.aborted && !['pause', 'resume'].includes(action)) return 'the train is being aborted';
  switch (action) {
    case 'pause':
      return wanted.paused && `${wanted.paused.by} has paused it already`;
    case 'resume':
      return wanted.paused || isHalted(train)
        ? undefined
        : `the train is neither paused nor halted, but ${progress.status}`;
    case 'approve': {
      const { approval } = progress;
      if (!approval) return `no wave waits for an approval: the train is ${progress.status}`;
      if ((input.wave ?? approval.wave) !== approval.wave)
        return `the wave ${approval.wave} waits for an approval, not ${input.wave ?? ''}`;
      return input.planHash === approval.hash
        ? undefined
        : `the approval is for ${input.planHash ?? 'no hash'}, and the wave ${approval.wave} waits with ${approval.hash}: read its plan again`;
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
        : 'no documents are given';
    }
  }
}

function clusterObjection(
  train: Train,
  action: 'skip' | 'retry',
  { cluster, reason = '' }: TrainControlInput,
): string | undefined {
  if (cluster === undefined) return 'no cluster is named';
  if (!train.fleet.clusters.some((c) => c.name === cluster)) return `${cluster} is no cluster of this train`;
  const status = statusOf(train, cluster, progressIn(train, cluster));
  if (isInProgress(status)) {
    return `the run of ${cluster} is in progress, and is steered itself: rollgate status ${cluster} shows how it goes on or ends`;
  }
  if (action === 'retry')
    return ['failed', 'refused', 'skipped'].includes(status)
      ? undefined
      : `${cluster} has not failed: it is ${status}`;
  if (isFinished(status)) return `${cluster} is ${status === 'already' ? 'on the target' : status} already`;
  return reason.trim() === '' ? `say why ${cluster} stays on its version: --reason` : undefined;
}

/** What has happened stays as it was. */
function updateObjection(train: Train, { spec, fleet }: TrainDocuments): string | undefined {
  const was = train.spec;
  if (spec.name !== was.name) return `the document is of the train ${spec.name}`;
  if (spec.to !== was.to || fleet.system !== train.fleet.system)
    return `the train takes ${train.fleet.system} to ${was.to}; for ${fleet.system} ${spec.to} abort it, and start another`;
  const touched = train.fleet.clusters.filter((c) => progressIn(train, c.name).status !== 'pending');
  const waveOf = new Map(fleet.clusters.map((c) => [c.name, c.wave]));
  const moved = touched.filter((c) => waveOf.get(c.name) !== c.wave).map((c) => c.name);
  if (moved.length > 0)
    return `${some(moved)} would leave a wave in which the train has begun with them; skip is for a cluster that shall stay behind`;
  const lastBegun = was.waves.findLastIndex(({ name }) => own(train.progress.waves, name) !== undefined);
  const begun = was.waves.slice(0, lastBegun + 1).map((w) => w.name);
  if (begun.some((name, i) => spec.waves[i]?.name !== name))
    return `the waves that have begun must stay the first ones, with their names: ${begun.join(', ')}`;
  const before = new Map(train.fleet.clusters.map((c) => [c.name, c.wave]));
  const late = fleet.clusters.filter(
    (c) => before.get(c.name) !== c.wave && own(train.progress.waves, c.wave)?.doneAt !== undefined,
  );
  return late.length === 0
    ? undefined
    : `${some(late.map((c) => c.name))} would join a wave that is done: put them into a later one`;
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
      return 'no run starts, and those in progress stop before their next step';
    case 'resume': {
      const ended = [
        ...(isHalted(train) ? ['the halt'] : []),
        ...(wanted.paused ? [`the pause of ${wanted.paused.by}`] : []),
      ];
      wanted.paused = undefined;
      wanted.endedHalt = progress.halt?.number ?? 0;
      return `ends ${ended.join(' and ')}; runs that a person has paused stay so`;
    }
    case 'approve': {
      const { clusters = [], wave = '' } = progress.approval ?? {};
      for (const name of clusters) wanted.approved[name] = progressIn(train, name).terms?.hash ?? '';
      return `${counted(clusters.length, 'cluster')} of the wave ${wave} may begin`;
    }
    case 'skip':
      wanted.skipped[cluster] = { ...said, reason: clipped(said.reason, 120) };
      return `the train goes on without ${cluster}${onceResumed(train)}`;
    case 'retry':
      Reflect.deleteProperty(wanted.skipped, cluster);
      if (progressIn(train, cluster).status !== 'pending')
        wanted.retried[cluster] = progressIn(train, cluster).attempt ?? 1;
      return `${cluster} gets a new run when its turn comes${onceResumed(train)}`;
    case 'abort':
      wanted.aborted = said;
      return 'no run starts any more; the train ends when those in progress have ended, or wait for a person';
    case 'update': {
      const { spec, fleet, packs } = input.documents ?? train;
      // A file that was forgotten takes its cluster out of the train, which then completes without it.
      const changes =
        namesOnlyIn(train.fleet, fleet, 'no longer in the train') + namesOnlyIn(fleet, train.fleet, 'new');
      Object.assign(train, { spec, fleet, packs });
      return `${counted(fleet.clusters.length, 'cluster')} in ${counted(spec.waves.length, 'wave')}${changes}; runs in progress get the windows and freezes`;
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
    ? `, once it is resumed: rollgate train resume ${train.spec.name}`
    : '';

const saidIn = ({ by, reason }: TrainControlInput, at: string): Said => ({
  by: clipped(by ?? 'signal without a name', 80),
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
