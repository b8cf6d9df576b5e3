import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { buildImage, type Image, unshareArguments } from '../../support/dockerfile.js';
import { run } from './installed.js';

const directory = mkdtempSync(join(tmpdir(), 'rollgate-image-'));
let image: Image;

beforeAll(async () => {
  image = await buildImage(inCheckout(), directory);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe.each([
  { name: 'its default user', uid: '10001', overrides: {} },
  { name: 'an arbitrary UID', uid: '54321', overrides: { user: '54321' } },
])('the worker image with $name', ({ uid, overrides }) => {
  const start = (...command: string[]) => {
    const env = [
      ...image.env,
      `TEMPORAL_ADDRESS=${inject('temporalAddress')}`,
      `ROLLGATE_TASK_QUEUE=image-${uid}`,
    ];
    return run('unshare', unshareArguments({ ...image, ...overrides, env }, command), process.env, directory);
  };
  const outputOf = async (...command: string[]): Promise<string> => {
    const { code, stdout, stderr } = await start(...command).ended;
    expect(code, stdout + stderr).toBe(0);
    return stdout.trim();
  };

  it('starts a worker that passes rollgate doctor and exits on SIGTERM', async () => {
    const { child, said, ended } = start(...image.entrypoint, ...image.cmd);
    onTestFinished(() => void child.kill('SIGKILL'));
    await expect.poll(() => said.stderr).toContain('worker started');
    await expect.poll(() => start(...image.entrypoint, 'doctor').ended).toMatchObject({ code: 0 });

    const init = Number(
      await run('pgrep', ['-P', String(child.pid)], process.env, directory).ended.then(
        ({ stdout }) => stdout,
      ),
    );
    expect(readFileSync(`/proc/${init}/status`, 'utf8')).toMatch(
      new RegExp(`^Name:\ttini\n[^]*\nUid:\t${uid}\t`),
    );
    process.kill(init, 'SIGTERM');
    expect(await ended).toMatchObject({ code: 0 });
  });

  it('can write to the volume, which is the working directory, but not to the installation', async () => {
    expect(image.volumes).toEqual([await outputOf('pwd')]);
    await outputOf('mkdir', uid);
    expect(await outputOf('find', '/opt/rollgate', '-writable')).toBe('');
  });

  it('runs OpenSSH with the key and the known hosts in /etc/rollgate', async () => {
    // -G prints the configuration without connecting.
    const settings = (await outputOf('ssh', '-G', 'db-1')).split('\n');
    expect(settings).toContain('identityfile /etc/rollgate/ssh_key');
    expect(settings).toContain('globalknownhostsfile /etc/rollgate/known_hosts');
  });

  it('has a user name in Node.js', async () => {
    expect(await outputOf('node', '-p', 'os.userInfo().username')).not.toBe('');
  });

  it('has a pg_dump for every supported major upgrade', async () => {
    expect(await outputOf('pg_dump', '--version')).toContain('(PostgreSQL) 17.');
    expect(await outputOf('/usr/local/bin/pg_dump-15', '--version')).toContain('(PostgreSQL) 15.');
  });
});
