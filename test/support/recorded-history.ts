import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { historyToJSON } from '@temporalio/common/lib/proto-utils.js';

/**
 * With `ROLLGATE_RECORD_HISTORIES` set to a folder, a history is left there, without the names of processes and hosts: for
 * test/histories, when workflow code has changed on purpose.
 */
export async function recordHistory(
  name: string,
  fetch: () => Promise<Parameters<typeof historyToJSON>[0]>,
): Promise<void> {
  const directory = process.env.ROLLGATE_RECORD_HISTORIES;
  if (directory === undefined) return;
  const anonymous = JSON.stringify(JSON.parse(historyToJSON(await fetch())), (key, value: unknown) =>
    key === 'identity' ? 'worker' : key === 'stackTrace' ? '' : value,
  ).replaceAll(/"\d+@[^"]+"/g, '"worker"');
  await mkdir(directory, { recursive: true });
  await writeFile(join(directory, `${name}.json`), anonymous);
}
