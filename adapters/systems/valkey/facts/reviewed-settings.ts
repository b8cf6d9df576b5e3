import { nameMatcher, reviewedNames } from '../../reviewed-names.js';

/* A difference in any setting that is not listed here blocks the plan. https://valkey.io/topics/valkey.conf/ */

/** Returns one name for a setting that has several. */
export const canonicalName = (name: string): string =>
  name
    .toLowerCase()
    .replace('slave', 'replica')
    .replace('ziplist', 'listpack')
    .replace(/^primary(?=auth|user)/, 'master')
    .replace('lua-time-limit', 'busy-reply-threshold');

/** The settings with which a trial server would reach the node's files, addresses, peers or service manager. */
const external =
  'replicaof dir unixsocket* rdma-* pidfile logfile syslog-enabled daemonize supervised cluster-config-file aclfile';
export const isExternal = nameMatcher(
  `${external} port tls-port cluster-enabled tls-replication tls-cluster`,
);

export const treatmentOf = reviewedNames({
  ignore: external,
  'per-node': `
    bind bind-source-addr port tls-port cluster-port cluster-announce-* replica-announce* availability-zone
    dbfilename appendfilename appenddirname tls-*-file tls-*-file-pass tls-ca-cert-dir
    masterauth masteruser replica-priority replica-read-only replica-serve-stale-data cluster-replica-no-failover`,
  note: `
    loglevel log-* syslog-* crash-* slowlog-* commandlog-* latency-* acllog-max-len always-show-logo *proc-title* ignore-warnings
    *hz io-threads* *cpulist oom-score-adj* disable-thp jemalloc-bg-thread prefetch-* lookahead max-new-* tcp-* tls-session-*
    activedefrag active-* activerehashing lazyfree-* replica-lazy-flush lfu-* maxmemory-samples maxmemory-eviction-tenacity
    *-max-listpack-* set-max-intset-entries list-compress-depth hll-sparse-max-bytes stream-node-*
    repl-* dual-channel-replication-enabled rdbcompression *-incremental-fsync auto-aof-rewrite-*`,
});

/** `CONFIG SET` cannot change these settings. */
export const isImmutable = nameMatcher(
  'databases cluster-databases cluster-enabled cluster-port enable-* rdbchecksum appendfilename appenddirname hash-seed *mptcp socket-mark-id',
);

/** A module can keep credentials in any of its settings, whose names contain a dot. */
export const isSecret = nameMatcher('*pass* masterauth *secret* *token* *seed* *.*');
