import { isDeepStrictEqual } from 'node:util';
import { type ClusterSpec, ReleaseTrainSpec } from '../../core/index.js';
import { opennessAt } from '../../core/schedule/openings.js';
import { fleetProblems, isSelected } from '../../core/train/fleet.js';
import type { TrainDocuments } from '../../core/train/state.js';
import { shortList } from '../../core/train/text.js';
import { packTrain } from '../temporal/train-payload.js';
import type { Mistake, RunDocument } from '../../core/kinds/document.js';
import { type DocumentedKind, runDocuments } from '../../core/kinds/documents.js';
import { listed } from '../../core/format.js';
import {
  defaultKind,
  explicitKinds,
  kindOfTrain,
  kindsIn,
  runSettingsOf,
} from '../../core/train/operation.js';

/** The input for a release train. Use {@link checkTrain} to build it from configuration files. */
export interface TrainSpecs {
  /** The parsed ReleaseTrain document. */
  readonly train: ReleaseTrainSpec;
  /** The candidate clusters. The train upgrades those that match `train.only`. */
  readonly clusters: readonly ClusterSpec[];
}

/**
 * Finds problems in the documents that would prevent a release train from finishing: a mismatch between the
 * train and its clusters, maintenance windows that never overlap, or a state that is too large for Temporal.
 */
export function trainProblems({ train, clusters }: TrainSpecs): Mistake[] {
  const problems = [...operationProblems({ train, clusters }), ...fleetProblems(train, clusters)];
  if (problems.length > 0) return problems;
  const documents = packTrain(train, clusters);
  return [...windowProblems(documents), ...sizeProblems(documents)];
}

function* operationProblems({ train, clusters }: TrainSpecs): Iterable<Mistake> {
  const kind = kindOfTrain(train);
  const { key } = kind.train;
  const keys = explicitKinds.map((other) => `"${other.train.key}"`);
  if (kindsIn(train).length + Number(train.to !== '') !== 1)
    yield {
      path: ['to'],
      message: `a release train requires exactly one of ${listed(['"to"', ...keys])}`,
      remedy: `Set spec.to only for a rolling upgrade. Otherwise, put all settings under ${keys.join(' or ')}.`,
    };
  else if (
    kind !== defaultKind &&
    !isDeepStrictEqual(train.upgrade, ReleaseTrainSpec.shape.upgrade.parse({}))
  )
    yield {
      path: ['upgrade'],
      message: `"upgrade" does not apply to a release train that has "${key}"`,
      remedy: `Move these settings to spec.${key}.`,
    };
  const document: Pick<RunDocument<unknown>, 'schema' | 'train'> = runDocuments[kind.name as DocumentedKind];
  const selected = clusters.filter((c) => isSelected(train, c));
  for (const mistake of document.train?.check?.(runSettingsOf(train), selected) ?? [])
    yield { ...mistake, path: [key, ...mistake.path] };
}

function windowProblems({ spec, fleet }: TrainDocuments): Mistake[] {
  // The search covers the next year, which includes both daylight saving time changes.
  const neverOpens = fleet.calendars.map(({ windows }) => {
    const openness = opennessAt([{ windows: spec.windows }, { windows }], Date.now());
    return openness.kind === 'closed' && !openness.next;
  });
  // `calendar` is an index into `fleet.calendars`. A cluster without a calendar never matches.
  const names = fleet.clusters.filter((c) => neverOpens[c.calendar ?? -1]).map((c) => c.name);
  if (names.length === 0) return [];
  return [
    {
      path: ['windows'],
      message: `the maintenance windows of the release train never overlap with those of ${shortList(names)}`,
      remedy:
        "Add a maintenance window to the train that overlaps with each cluster's windows, or remove spec.windows from the train. The `reserve` period at the end of a window, in which no step starts, does not count as overlap.",
    },
  ];
}

/**
 * Temporal limits a payload to 2 MiB. The remainder is reserved for events, requests, messages and codec
 * overhead.
 */
const maxStateBytes = 1.5 * 1024 ** 2;
/** The space reserved for the progress of each cluster. */
const progressBytes = 600;

function sizeProblems(documents: TrainDocuments): Mistake[] {
  const count = documents.fleet.clusters.length;
  const bytes = Buffer.byteLength(JSON.stringify(documents)) + count * progressBytes;
  if (bytes <= maxStateBytes) return [];
  return [
    {
      path: ['only'],
      message: `the configuration and progress data for ${count} clusters needs ${Math.ceil(bytes / 1024)} KiB, but a release train can store at most ${maxStateBytes / 1024} KiB in Temporal`,
      remedy: 'Split the clusters across several release trains with spec.only.labels.',
    },
  ];
}
