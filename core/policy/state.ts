export interface PolicyState {
  /** Identifies the revision of the worker's inventory that the run started with. Only workers interpret it. */
  pin?: string;
}
export interface PolicyActivities {}
export interface Verification {}
