import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { NodeId } from '../../core/index.js';
import type { ShelfCluster } from '../../lab/shelf/cluster.js';

/**
 * Silently corrupts a shelf node's journal file by replacing a value with another of the same length. The
 * checksum is updated, so only a data comparison can detect the change.
 */
export async function alterJournal(
  sample: ShelfCluster,
  node: NodeId,
  value: string,
  to: string,
): Promise<void> {
  const file = await open(join(sample.directory, node, 'data/journal.log'), 'r+');
  try {
    for (const found of (await file.readFile('latin1')).matchAll(/^\w{8} (.*"Data":"([^"]+)".*)$/gm)) {
      const [, record = '', data = ''] = found;
      if (!atob(data).includes(value)) continue;
      const altered = record.replace(data, btoa(atob(data).replace(value, to)));
      await file.write(`${crc32(altered).toString(16).padStart(8, '0')} ${altered}`, found.index);
      return;
    }
    throw new Error(`the journal of ${node} has no "${value}"`);
  } finally {
    await file.close();
  }
}
