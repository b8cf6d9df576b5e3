/**
 * The state type of each kind of run, by the kind's stored name. Each kind adds its entry in its `types.ts`. A union
 * would be an import cycle, because the state of every kind can contain the states of earlier pipeline stages.
 */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type
export interface RunStates {}

export type KindName = keyof RunStates;
