import type { ClusterSpec, ReleaseTrainSpec } from '../../core/index.js';
import { opennessAt } from '../../core/schedule/openings.js';
import { type FleetProblem, fleetProblems } from '../../core/train/fleet.js';
import type { TrainDocuments } from '../../core/train/state.js';
import { some } from '../../core/train/words.js';
import { packTrain } from '../../temporal/train-payload.js';

/** The input for a release train. Use {@link checkTrain} to build it from configuration files. */
export interface TrainSpecs {
  /** The parsed ReleaseTrain document. */
  readonly train: ReleaseTrainSpec;
  /** The candidate clusters. The train upgrades those that match `train.only`. */
  readonly clusters: readonly ClusterSpec[];
}

/** What keeps a train from ever reaching its end, as far as the documents tell it. */
export function trainProblems({ train, clusters }: TrainSpecs): FleetProblem[] {
  const found = fleetProblems(train, clusters);
  if (found.length > 0) return found;
  const documents = packTrain(train, clusters);
  return [...neverOpen(documents), ...tooLarge(documents)];
}

function neverOpen({ spec, fleet }: TrainDocuments): FleetProblem[] {
  // A year from now has both clock changes.
  const isNever = fleet.calendars.map(({ windows }) => {
    const openness = opennessAt([{ windows: spec.windows }, { windows }], Date.now());
    return openness.kind === 'closed' && !openness.next;
  });
  const names = fleet.clusters.filter((c) => isNever[c.calendar ?? -1]).map((c) => c.name);
  if (names.length === 0) return [];
  return [
    {
      path: ['windows'],
      message: `the maintenance windows of the release train never overlap with those of ${some(names)}`,
      remedy:
        "Add a maintenance window to the train that overlaps with each cluster's windows, or remove spec.windows from the train. The `reserve` period at the end of a window, in which no step starts, does not count as overlap.",
    },
  ];
}

/** Temporal takes 2 MiB a payload; the rest is for events, requests, messages and a codec. */
const mostBytes = 1.5 * 1024 ** 2;
/** What the train may come to note of one cluster, bytes. */
const progressBytes = 600;

function tooLarge(documents: TrainDocuments): FleetProblem[] {
  const count = documents.fleet.clusters.length;
  const bytes = Buffer.byteLength(JSON.stringify(documents)) + count * progressBytes;
  if (bytes <= mostBytes) return [];
  return [
    {
      path: ['only'],
      message: `the configuration and progress data for ${count} clusters needs ${Math.ceil(bytes / 1024)} KiB, but a release train can store at most ${mostBytes / 1024} KiB in Temporal`,
      remedy: 'Split the clusters across several release trains with spec.only.labels.',
    },
  ];
}
