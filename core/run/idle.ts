/**
 * The heartbeat timeout of activities that run while a run or release train only waits. Temporal Cloud bills
 * each heartbeat, so a worker that receives exactly this timeout sends one heartbeat per period. Workflows
 * set it, and `activities/heartbeats.ts` recognizes it.
 */
export const idleHeartbeatTimeoutMs = 60_000;
