/** Describes what a release train does to each cluster. */
export interface TrainOperation {
  /** Runs and approvals store this value. It must differ between kinds. */
  readonly target: string;
  /** Omitted if the clusters keep their versions. */
  readonly version?: string;
  /** The settings that the train's plan includes, which must suffice to describe the operation. */
  readonly summary?: object;
  /** The estimated duration for each node, without its soak period. */
  readonly nodeMs: number;
  readonly words: Readonly<Record<'noun' | 'doing' | 'done' | 'reached' | 'already', string>>;
  /** Introduces the command that writes the report of a finished run, if the operator needs that report. */
  readonly reportAdvice?: string;
  /** What an operator must know before starting the train or approving a wave. */
  warnings?(): readonly string[];
  goal(clusters: string): string;
}

export const upgradeTo = (version: string): TrainOperation => ({
  target: version,
  version,
  nodeMs: 60_000,
  words: {
    noun: 'upgrade',
    doing: 'upgrading',
    done: 'upgraded',
    reached: `on ${version}`,
    already: 'already runs the target version',
  },
  goal: (clusters) => `upgrade ${clusters} to ${version}`,
});
