import { z } from 'zod';
import type { NodeId } from '../../../core/index.js';
import { readSavedValue, saveValue } from './config-file.js';
import type { Valkey } from './context.js';
import { hostOf, readRecord, recordFile } from './host-files.js';
import { minReplicasSetting } from './observe.js';
import type { Server } from './server.js';

/*
 * Overrides settings at runtime. The original value is first recorded in the node's data directory, so that any worker
 * can restore it. An override reaches the configuration file only through a `CONFIG REWRITE` by Sentinel, an operator
 * or rollgate 0.2.0, and is then removed from the file too.
 */

const settings = { priority: 'replica-priority', 'min-replicas': minReplicasSetting } as const;
type Kind = keyof typeof settings;

/** `saved` is the value in the configuration file, which can await a restart. rollgate 0.2.0 did not record it. */
const Override = z.object({ original: z.string(), saved: z.string().optional() });
type Override = z.infer<typeof Override>;

const readOverride = (v: Valkey, { id }: Pick<Server, 'id'>, kind: Kind): Promise<Override | undefined> =>
  readRecord(v, id, recordFile(v, id, kind), Override);

export async function readOriginals(v: Valkey, id: NodeId): Promise<(readonly [string, string])[]> {
  const originals = Object.entries(settings).map(async ([kind, name]) => {
    const record = await readOverride(v, { id }, kind as Kind);
    return record ? [[name, record.original] as const] : [];
  });
  return (await Promise.all(originals)).flat();
}

async function override(v: Valkey, server: Server, kind: Kind, value: string): Promise<void> {
  const { id, config } = server;
  const name = settings[kind];
  const record = (await readOverride(v, server, kind)) ?? {
    original: config[name],
    saved: await readSavedValue(v, server, name),
  };
  await hostOf(v, id).files.write(recordFile(v, id, kind), JSON.stringify(record), v.ctx);
  await v.onNode(id, (call) => call('CONFIG', 'SET', name, value));
}

async function restore(v: Valkey, server: Server, kind: Kind, { original, saved }: Override): Promise<void> {
  const { id, config } = server;
  const name = settings[kind];
  if (config[name] !== original) {
    if ((await readSavedValue(v, server, name)) === config[name])
      await saveValue(v, server, name, saved ?? original);
    await hostOf(v, id).lock.claim(v.ctx);
    await v.onNode(id, (call) => call('CONFIG', 'SET', name, original));
  }
  await hostOf(v, id).files.remove(recordFile(v, id, kind), v.ctx);
}

/**
 * Makes a promotion candidate Sentinel's first choice. The other replicas remain eligible, so an override that is left
 * behind does not prevent an automatic failover.
 */
export async function preferCandidate(v: Valkey, group: readonly Server[], candidate: NodeId): Promise<void> {
  for (const server of group) {
    const isCandidate = server.id === candidate;
    if (isCandidate !== (server.config[settings.priority] === '1'))
      await override(v, server, 'priority', isCandidate ? '1' : '2');
  }
}

/** Call this only while the Sentinels report the actual primary. */
export async function restorePriority(v: Valkey, server: Server): Promise<void> {
  const record = await readOverride(v, server, 'priority');
  const current = server.config[settings.priority] ?? '';
  // Keep a value that an operator has set since.
  if (record) await restore(v, server, 'priority', /^[12]$/.test(current) ? record : { original: current });
}

/** Overrides or restores `min-replicas-to-write`. An override only ever lowers the value. */
export async function setMinReplicas(v: Valkey, server: Server, value: string): Promise<void> {
  const change = Number(value) - Number(server.config[minReplicasSetting]);
  if (change < 0) return override(v, server, 'min-replicas', value);
  const record = await readOverride(v, server, 'min-replicas');
  if (change > 0 || record?.original === value)
    await restore(v, server, 'min-replicas', { ...record, original: value });
}
