import { reviewedNames } from '../reviewed-names.js';

/** A difference in any other setting blocks the plan. https://etcd.io/docs/v3.6/op-guide/configuration/ */
export const treatmentOf = reviewedNames({
  // These apply only to the first start, or have a check of their own.
  ignore: 'initial-cluster* initial-advertise-peer-urls discovery* force-new-cluster config-file',
  'per-node':
    'name data-dir wal-dir listen-* advertise-* *-file host-whitelist unsupported-arch set-member-localaddr',
  note: `log* enable-log-rotation debug enable-pprof metrics *distributed-tracing* warning-*
    snapshot-* max-snapshots max-wals backend-* compaction-* bootstrap-defrag-* socket-reuse-*`,
});
