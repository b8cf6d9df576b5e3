export interface PolicyState {}
export interface PolicyActivities {}
export interface Verification {}
