import { chmod, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { digestDirectory } from '../../../../adapters/hosts/artifact-digest.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createStubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { type ServerFixture, serverFixture } from './server-fixture.js';

let f: ServerFixture;
beforeEach(async () => {
  f = await serverFixture();
});
afterEach(() => f.dispose());

const found = async (): Promise<string[]> =>
  ((await f.host(f.node).lifecycle.preflight?.(f.launch(), {}, f.ctx)) ?? []).map(
    ({ code, message }) => `${code}: ${message}`,
  );

test('R-PLAN-2: reports log paths that would prevent a restart', async () => {
  await f.install();
  expect(await found()).toEqual([]);
  await writeFile(dirname(f.log), '');
  expect(await found()).toEqual([
    `HOST_FILES: ${dirname(f.log)} on the host of n-1 is a file but must be a directory`,
  ]);
  await rm(dirname(f.log));
  await mkdir(dirname(f.log));
  await symlink('/dev/null', f.log);
  expect(await found()).toEqual([
    `HOST_FILES: ${f.log} on the host of n-1 is a link but must be a regular file`,
  ]);
});

test('R-PLAN-2: reports a server that the worker has no permission to stop', async () => {
  await f.install();
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  expect(await found()).toEqual([]);
  const kill = vi.spyOn(process, 'kill').mockImplementation(() => {
    throw Object.assign(new Error('not permitted'), { code: 'EPERM' });
  });
  try {
    expect(await found()).toEqual([expect.stringMatching(/^HOST_RIGHTS: .* n-1 .*process \d+/)]);
  } finally {
    kill.mockRestore();
  }
});

const programs = {
  'needs a library': [
    '#!/bin/sh\necho "libicuuc.so.60: cannot open shared object file" >&2; exit 127\n',
    0o755,
    /libicuuc/,
  ],
  'may not be executed': ['#!/bin/sh\n', 0o644, /EACCES|Permission denied|exit code 126/],
  'is for another processor': ['\x7fELF\x02\x01\x01\0'.padEnd(64, '\0'), 0o755, /ENOEXEC|exit code|format/],
} as const;

test.each(Object.entries(programs))(
  'R-PLAN-2: rejects a binary that %s',
  async (_what, [content, mode, said]) => {
    const path = join(f.directory, 'server-2.0');
    await mkdir(join(path, 'bin'), { recursive: true });
    await writeFile(join(path, 'bin', 'server'), content.replaceAll('\\\n', '\n'), 'latin1');
    await chmod(join(path, 'bin', 'server'), mode);
    const artifact = { path, sha256: await digestDirectory(path) };
    const launch = { ...f.launch(), versionArgs: ['--version'] };
    const stub = createStubHost();
    try {
      const installed = installedNode(stub, 'home', 'db');
      const linked = {
        ...installed,
        host: { ...installed.host, package: { kind: 'directory', link: join(f.directory, 'server') } },
      };
      for (const [host, node] of [
        [f.host, f.node],
        [createInstalledHost(), linked],
      ] as const) {
        const { state } = await host(node).software.verify('2.0', artifact, f.ctx, launch);
        expect(state).toMatchObject({ kind: 'missing', seen: expect.stringMatching(said) as unknown });
        expect(await host(node).software.verify('2.0', artifact, f.ctx, f.launch())).toMatchObject({
          state: { kind: 'ok' },
        });
      }
    } finally {
      stub.remove();
    }
  },
);
