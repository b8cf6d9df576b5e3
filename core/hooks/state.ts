export interface HookState {}
export interface HookActivities {}
