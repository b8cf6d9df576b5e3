import { z } from 'zod';

/** `GET /patroni`: a node by itself, https://patroni.readthedocs.io/en/latest/rest_api.html#monitoring-endpoint */
export const NodeStatus = z.looseObject({
  state: z.string(),
  role: z.string(),
  /** Absent: Patroni is in charge. */
  pause: z.boolean().optional(),
  cluster_unlocked: z.boolean().optional(),
  failsafe_mode_is_active: z.boolean().optional(),
  watchdog_failed: z.boolean().optional(),
  server_version: z.number().optional(),
  database_system_identifier: z.string().optional(),
  /** Who streams from it. */
  replication: z
    .array(z.looseObject({ application_name: z.string().nullish(), state: z.string().nullish() }))
    .optional(),
  /** `name`: since 3.2.0. */
  patroni: z.looseObject({ version: z.string(), scope: z.string(), name: z.string().optional() }),
});
export type NodeStatus = z.infer<typeof NodeStatus>;

const Tag = z.union([z.boolean(), z.string(), z.number()]).optional();

/** `GET /cluster`: the cluster as its store has it. */
export const ClusterStatus = z.looseObject({
  members: z.array(
    z.looseObject({
      name: z.string(),
      role: z.string(),
      state: z.string(),
      host: z.string().optional(),
      port: z.union([z.number(), z.string()]).optional(),
      api_url: z.string().optional(),
      timeline: z.number().optional(),
      pending_restart: z.boolean().optional(),
      /** By setting; since 3.3.0. */
      pending_restart_reason: z.record(z.string(), z.unknown()).optional(),
      tags: z
        .looseObject({
          nofailover: Tag,
          failover_priority: Tag,
          nosync: Tag,
          sync_priority: Tag,
          replicatefrom: z.string().optional(),
        })
        .optional(),
    }),
  ),
  scheduled_switchover: z
    .looseObject({ at: z.string().optional(), from: z.string().optional(), to: z.string().optional() })
    .optional(),
  pause: z.boolean().optional(),
  /** Since 3.2.0. */
  scope: z.string().optional(),
});
export type ClusterStatus = z.infer<typeof ClusterStatus>;
export type Member = ClusterStatus['members'][number];

/** `GET /config`: what all nodes share. */
export const SharedSettings = z.looseObject({
  pause: z.boolean().nullish(),
  /** On, off, or `quorum` since 4.0. */
  synchronous_mode: z.union([z.boolean(), z.string()]).nullish(),
  synchronous_mode_strict: z.union([z.boolean(), z.string()]).nullish(),
  standby_cluster: z.unknown().optional(),
  /** Kept on each primary, by name. */
  slots: z.record(z.string(), z.unknown()).nullish(),
  ignore_slots: z.array(z.unknown()).nullish(),
  postgresql: z.looseObject({ use_pg_rewind: z.unknown().optional() }).nullish(),
  /** Ours: who has begun the maintenance mode. Patroni leaves what it does not know alone. */
  rollgate: z.looseObject({ run: z.string() }).nullish(),
});
export type SharedSettings = z.infer<typeof SharedSettings>;

export const isOn = (value: unknown): boolean =>
  value === true ||
  (typeof value === 'string' && ['on', 'true', 'yes', '1', 'quorum'].includes(value.toLowerCase()));

export const isSynchronous = (settings: SharedSettings): boolean => isOn(settings.synchronous_mode);
export const isPaused = (shared: {
  readonly cluster: ClusterStatus;
  readonly settings: SharedSettings;
}): boolean => shared.cluster.pause === true || shared.settings.pause === true;
export const isStrict = (settings: SharedSettings): boolean => isOn(settings.synchronous_mode_strict);

/** A priority of 0 means the tag, if that is absent: https://patroni.readthedocs.io/en/latest/yaml_configuration.html#tags */
const priorityOf = { nofailover: 'failover_priority', nosync: 'sync_priority' } as const;
export function hasTag({ tags }: Member, tag: keyof typeof priorityOf): boolean {
  const [own, priority] = [tags?.[tag], tags?.[priorityOf[tag]]];
  return own === undefined ? priority !== undefined && Number(priority) <= 0 : isOn(own);
}

/** Patroni before 4.0 calls the leader master in some answers. */
export const isLeader = ({ role }: Pick<Member, 'role'>): boolean =>
  ['leader', 'master', 'primary'].includes(role);
/** Whether a commit waits for this member, or for enough of its kind. */
export const confirms = ({ role }: Member): boolean => ['sync_standby', 'quorum_standby'].includes(role);
export const streams = ({ state }: Member): boolean => state === 'streaming';
