import { execFile } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { chmod, mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../core/index.js';
import { cacheDirectory, onPath, isRunnable } from './find-binary.js';

/* Installs the third-party binaries for tests and demos from conda-forge, using micromamba. */

const run = promisify(execFile);

/**
 * The release to download if micromamba is not installed: https://github.com/mamba-org/micromamba-releases.
 */
const release = '2.4.0-1';
const files: Readonly<Record<string, { readonly name: string; readonly sha256: string }>> = {
  'linux-x64': {
    name: 'micromamba-linux-64',
    sha256: '6b64c543743b3fc680a8138fb0ed962d9c9066af5859c29b86f1ce04bed40b76',
  },
  'linux-arm64': {
    name: 'micromamba-linux-aarch64',
    sha256: 'cbc9b04dbe48a096c6dc68d2c7cf0888021933c3f7c2c00b78e62bef4954d474',
  },
  'darwin-x64': {
    name: 'micromamba-osx-64',
    sha256: 'c3e2f53629eba9b2f3508f91249c743cc297bb74ec8c59eadc8ce5da4d3f8db8',
  },
  'darwin-arm64': {
    name: 'micromamba-osx-arm64',
    sha256: '847de1cbad6916a1765b77f93bca6e6523fa4c9489c9494f33a3ad10898bcb10',
  },
};
const downloadMs = 120_000;
const installMs = 600_000;

/**
 * Installs packages and their dependencies into a temporary environment, calls `use`, and removes the
 * environment.
 * @param packages space-separated packages with exact versions, such as `postgresql=17.10`
 * @param directory the path of the environment, which must not exist
 * @param home the prefix to embed in the binaries, which is where they will run later
 * @throws Error if micromamba or a package cannot be downloaded
 */
export async function withCondaPackage(
  packages: string,
  { directory, home }: { readonly directory: string; readonly home: string },
  onProgress: (line: string) => void,
  use: () => Promise<void>,
): Promise<void> {
  const micromamba = await findMicromamba(onProgress);
  const mamba = (...args: string[]) =>
    run(micromamba, [...args, '--yes', '--quiet', '--prefix', directory], { timeout: installMs });
  onProgress(`Downloading ${packages} from conda-forge (first run only)`);
  try {
    const channel = ['--override-channels', '--channel', 'conda-forge'];
    await mamba('create', ...channel, '--always-copy', '--relocate-prefix', home, ...packages.split(' '));
  } catch (error) {
    throw new Error(`${packages} could not be had from conda-forge: ${messageOf(error)}`, { cause: error });
  }
  try {
    await use();
  } finally {
    // Unlike deleting the directory, this also updates the user's list of environments.
    await mamba('env', 'remove');
  }
}

/**
 * Saves one self-contained binary of a package as `file`. Concurrent calls are safe, because they produce the
 * same binary.
 * @throws Error if micromamba or the package cannot be downloaded
 */
export async function installCondaBinary(
  packages: string,
  name: string,
  file: string,
  onProgress: (line: string) => void,
): Promise<void> {
  await mkdir(dirname(file), { recursive: true });
  const partial = await mkdtemp(`${file}.partial-`);
  const directory = join(partial, 'package');
  try {
    await withCondaPackage(packages, { directory, home: directory }, onProgress, () =>
      rename(join(directory, 'bin', name), file),
    );
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}

/** Returns the path of micromamba. If it is not on the PATH, downloads it to the user's cache. */
async function findMicromamba(onProgress: (line: string) => void): Promise<string> {
  const cached = join(cacheDirectory(), `micromamba-${release}`);
  const installed = (await onPath('micromamba')) ?? ((await isRunnable(cached)) ? cached : undefined);
  if (installed !== undefined) return installed;
  const file = files[`${process.platform}-${process.arch}`];
  if (!file) throw new Error(`no release of micromamba for ${process.platform} on ${process.arch}`);
  const url = `https://github.com/mamba-org/micromamba-releases/releases/download/${release}/${file.name}`;
  onProgress(`Downloading micromamba from ${url} (first run only)`);
  const content = await download(url);
  const sha256 = createHash('sha256').update(content).digest('hex');
  if (sha256 !== file.sha256) throw new Error(`${url} has the SHA-256 ${sha256}, not ${file.sha256}`);
  await mkdir(dirname(cached), { recursive: true });
  const partial = `${cached}.partial-${randomBytes(6).toString('hex')}`;
  await writeFile(partial, content);
  await chmod(partial, 0o755);
  await rename(partial, cached);
  return cached;
}

async function download(url: string): Promise<Buffer> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(downloadMs) });
    if (!response.ok) throw new Error(`HTTP status ${response.status}`);
    return Buffer.from(await response.arrayBuffer());
  } catch (error) {
    throw new Error(
      `micromamba, which installs binaries from conda-forge, is not on the PATH, and ${url} could not be downloaded (${messageOf(error)}). Install it: https://mamba.readthedocs.io/en/stable/installation/micromamba-installation.html`,
      { cause: error },
    );
  }
}
