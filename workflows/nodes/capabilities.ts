import { reconcilesPrimary } from '../../core/plan/capabilities.js';
import type { Run } from '../engine/run.js';

/** Whether rollgate must ensure that each group has a primary, as in PostgreSQL but not in etcd. */
export const managesPrimary = ({ state }: Run): boolean => reconcilesPrimary(state.plan?.means);

/** Whether a switchover stops the leader, because the service cannot transfer leadership. */
export const switchesByElection = ({ state }: Run): boolean => state.plan?.means?.switchover === 'election';

/** Whether replicas must be pointed at the primary after each start and switchover. */
export const replicasNeedAttaching = ({ state }: Run): boolean => state.plan?.means?.attaches === true;

/** Whether a drained node also gives up the leadership of its consensus groups. */
export const drainTransfersLeadership = ({ state }: Run): boolean => state.plan?.means?.handsOver === true;
