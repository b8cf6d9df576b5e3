import type { z } from 'zod';
import type { PipelinePlan, Plan } from '../plan/plan.js';
import type { kinds } from '../spec-kinds.js';
import type * as schemas from './spec.js';
import type { RunSummary, TrainSummary } from './summary.js';

interface Document {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels?: Readonly<Record<string, string>> };
  readonly spec: object;
}

/** Configuration documents as they appear in files: one object, YAML text, or a list of either. */
export type Documents = Document | string | readonly (Document | string)[];

/** The keys that an input can have in addition to those of its `spec`, such as `documents` and `expectPlan`. */
export type RequestOptions = Omit<z.input<typeof schemas.RequestOptions>, 'documents'> & {
  readonly documents?: Documents;
};

/** The input of a workflow: the keys of the operation's `spec`, or complete documents. */
export type WorkflowInput<Spec> =
  (Spec & RequestOptions) | (RequestOptions & { readonly documents: Documents }) | Documents;

/** The schemas use the stored names of these keys. */
interface CurrentNames {
  atOnce: 'maxConcurrent';
  acceptance: 'approveFinalize';
}

type AsWritten<T> = T extends readonly (infer Item)[]
  ? readonly AsWritten<Item>[]
  : T extends object
    ? { readonly [K in keyof T as K extends keyof CurrentNames ? CurrentNames[K] : K]: AsWritten<T[K]> }
    : T;

type InputOf<K extends keyof typeof kinds> = WorkflowInput<
  AsWritten<Omit<z.input<(typeof kinds)[K]>, 'name'>>
>;

/** The inputs and results of rollgate's workflows. Each input is a {@link WorkflowInput} for one kind of document. */
export interface Workflows {
  /** Upgrades a cluster one node at a time. */
  readonly rollingUpgrade: (input: InputOf<'RollingUpgrade'>) => Promise<RunSummary>;
  /** Performs a blue/green major upgrade. */
  readonly majorUpgrade: (input: InputOf<'StorageMigration'>) => Promise<RunSummary>;
  /** Upgrades a cluster to a new major version on its existing hosts. */
  readonly inPlaceUpgrade: (input: InputOf<'InPlaceUpgrade'>) => Promise<RunSummary>;
  /** Changes the feature level of a cluster. */
  readonly versionSwitch: (input: InputOf<'VersionSwitch'>) => Promise<RunSummary>;
  /** Adds nodes or rebuilds replicas. */
  readonly clusterGrowth: (input: InputOf<'ClusterGrowth'>) => Promise<RunSummary>;
  /** Moves a cluster to new storage. */
  readonly storageChange: (input: InputOf<'StorageChange'>) => Promise<RunSummary>;
  /** Restarts the nodes or runs a maintenance task on them. */
  readonly maintenance: (input: InputOf<'Maintenance'>) => Promise<RunSummary>;
  /** Converts a standalone node to a cluster. */
  readonly clusterFormation: (input: InputOf<'ClusterFormation'>) => Promise<RunSummary>;
  /** Runs several upgrades of a cluster in sequence. */
  readonly pipeline: (input: InputOf<'Pipeline'>) => Promise<RunSummary>;
  /** Takes a node out of service until the run receives `rejoin`. */
  readonly nodeDrain: (input: z.input<typeof schemas.DrainRequest> & RequestOptions) => Promise<RunSummary>;
  /** Upgrades many clusters in waves. */
  readonly releaseTrain: (input: InputOf<'ReleaseTrain'>) => Promise<TrainSummary>;
  readonly planRollingUpgrade: (input: InputOf<'RollingUpgrade'>) => Promise<Plan>;
  readonly planMajorUpgrade: (input: InputOf<'StorageMigration'>) => Promise<Plan>;
  readonly planInPlaceUpgrade: (input: InputOf<'InPlaceUpgrade'>) => Promise<Plan>;
  readonly planVersionSwitch: (input: InputOf<'VersionSwitch'>) => Promise<Plan>;
  readonly planGrowth: (input: InputOf<'ClusterGrowth'>) => Promise<Plan>;
  readonly planStorageChange: (input: InputOf<'StorageChange'>) => Promise<Plan>;
  readonly planMaintenance: (input: InputOf<'Maintenance'>) => Promise<Plan>;
  readonly planFormation: (input: InputOf<'ClusterFormation'>) => Promise<Plan>;
  readonly planPipeline: (input: InputOf<'Pipeline'>) => Promise<PipelinePlan>;
}
