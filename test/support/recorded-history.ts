import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { historyToJSON } from '@temporalio/common/proto-utils';

/**
 * Writes a workflow history, without process and host names, to the directory `ROLLGATE_RECORD_HISTORIES` if
 * that is set. Use it to update test/histories after an intentional change to workflow code.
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
