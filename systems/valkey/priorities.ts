import { z } from 'zod';
import type { NodeId } from '../../core/index.js';
import type { Valkey } from './context.js';
import { hostOf, readDirective, readRecord, recordFile } from './host-files.js';
import type { Server } from './server.js';

/*
 * Makes a promotion candidate Sentinel's first choice by overriding `replica-priority`. The original value is
 * first recorded in the node's data directory, so that any worker can restore it. The other replicas remain
 * eligible, so an override that is left behind does not prevent an automatic failover.
 */

const Override = z.object({ original: z.string() });

export async function preferCandidate(v: Valkey, group: readonly Server[], candidate: NodeId): Promise<void> {
  for (const { id, config } of group) {
    const current = config['replica-priority'] ?? '';
    if ((id === candidate) === (current === '1')) continue;
    const value = id === candidate ? '1' : '2';
    const original = (await readRecord(v, id, recordFile(v, id, 'priority'), Override))?.original ?? current;
    await hostOf(v, id).files.write(recordFile(v, id, 'priority'), JSON.stringify({ original }), v.ctx);
    await v.onNode(id, (call) => call('CONFIG', 'SET', 'replica-priority', value));
  }
}

/** Call this only while the Sentinels report the actual primary. */
export async function restorePriorities(v: Valkey, group: readonly Server[]): Promise<void> {
  for (const { id, config, info } of group) {
    const override = await readRecord(v, id, recordFile(v, id, 'priority'), Override);
    if (!override) continue;
    await hostOf(v, id).lock.claim(v.ctx);
    const isSaved = (await readDirective(v, id, info['config_file'] ?? '', 'replica-priority')).some(
      isOverride,
    );
    await v.onNode(id, async (call) => {
      // Keep a value that an operator has set since.
      if (isOverride(config['replica-priority']))
        await call('CONFIG', 'SET', 'replica-priority', override.original);
      if (isSaved) await call('CONFIG', 'REWRITE');
    });
    await hostOf(v, id).files.remove(recordFile(v, id, 'priority'), v.ctx);
  }
}

const isOverride = (priority: string | undefined): boolean => priority === '1' || priority === '2';
