import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { installCondaBinary } from '../../lab/conda-forge.js';
import { cacheDirectory, onPath } from '../../lab/find-binary.js';

/** Returns the path of the Prometheus server, which is downloaded on first use. */
export async function findPrometheus(): Promise<string> {
  const file = join(cacheDirectory(), 'prometheus-2.34.0');
  if (!existsSync(file)) await installCondaBinary('prometheus=2.34.0', 'prometheus', file, console.error);
  return file;
}

/** Returns the path of promtool. conda-forge's package lacks it, so the fallback is Debian 12's package. */
export async function findPromtool(): Promise<string> {
  const file = (await onPath('promtool')) ?? join(cacheDirectory(), 'promtool');
  if (existsSync(file)) return file;
  await mkdir(cacheDirectory(), { recursive: true });
  const cwd = await mkdtemp(`${file}.partial-`);
  try {
    await promisify(execFile)('sh', ['-ec', 'apt-get download prometheus; dpkg -x ./*.deb .'], { cwd });
    await rename(join(cwd, 'usr/bin/promtool'), file);
    return file;
  } catch (error) {
    throw new Error('promtool is not on the PATH and could not be downloaded with apt-get', { cause: error });
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
