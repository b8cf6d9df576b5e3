import { execFile } from 'node:child_process';
import { access, constants, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { usualEtcdVersions, prepareEtcd, prepareGoTool } from '../../../../lab/etcd/binaries.js';
import { digestDirectory } from '../../../../adapters/hosts/artifact-digest.js';

const run = promisify(execFile);
const buildMs = 900_000;

test.each(usualEtcdVersions)(
  'prepares etcd %s with a matching digest and both binaries at that version',
  async (version) => {
    const { directory, sha256 } = await prepareEtcd(version, (line) => console.error(line));
    expect(await digestDirectory(directory)).toBe(sha256);
    const etcd = await run(join(directory, 'etcd'), ['--version']);
    expect(etcd.stdout).toContain(`etcd Version: ${version}\n`);
    const etcdutl = await run(join(directory, 'etcdutl'), ['version']);
    expect(etcdutl.stdout).toContain(`etcdutl version: ${version}\n`);
  },
  buildMs,
);

test(
  'builds a lab tool as one executable named after its directory',
  async () => {
    const { directory, program, sha256 } = await prepareGoTool('linearizability', (line) =>
      console.error(line),
    );
    expect(await readdir(directory)).toEqual(['linearizability']);
    expect(await digestDirectory(directory)).toBe(sha256);
    await access(program, constants.X_OK);
  },
  buildMs,
);

test('names a missing tool in the error', async () => {
  await expect(prepareGoTool('no-such-tool')).rejects.toThrow(/programs\/no-such-tool/);
});
