import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../core/index.js';
import { inCheckout } from './checkout.js';
import { installCondaBinary } from './conda-forge.js';
import { cacheDirectory, onPath, isRunnable } from './find-binary.js';

const run = promisify(execFile);

const release = '1.7.0';

/**
 * Returns the path of the Temporal CLI. Tries the PATH, the cache, the SDK's download of the official
 * release, and conda-forge, in that order.
 * @throws Error that lists the sources tried
 */
export async function findTemporal(onProgress: (line: string) => void): Promise<string> {
  const installed = await onPath('temporal');
  if (installed !== undefined) return installed;
  const cached = join(cacheDirectory(), `temporal-${release}`);
  const binary = join(cached, 'temporal');
  if (await isRunnable(binary)) return binary;
  await mkdir(cached, { recursive: true });
  if ((await download(binary, onProgress)) && (await isRunnable(binary))) return binary;
  await fromCondaForge(binary, onProgress);
  if (await isRunnable(binary)) return binary;
  throw new Error(`${binary} does not run; check the output of "${binary} --version"`);
}

/** The site from which the SDK downloads the CLI. */
const origin = 'https://temporal.download/';
const reachableMs = 3000;
const downloadMs = 120_000;

/** Returns false if the download fails or times out. */
async function download(binary: string, onProgress: (line: string) => void): Promise<boolean> {
  try {
    await fetch(origin, { method: 'HEAD', signal: AbortSignal.timeout(reachableMs) });
  } catch {
    // Many CI hosts can reach only package registries.
    return false;
  }
  const partial = await mkdtemp(`${binary}.partial-`);
  onProgress('Downloading the Temporal CLI (first run only)');
  try {
    const script = inCheckout('dist/lab/temporal-download.js');
    await run(process.execPath, [script, `v${release}`, partial], { timeout: downloadMs });
    const [file] = await readdir(partial);
    if (file === undefined) throw new Error('nothing was downloaded');
    await rename(join(partial, file), binary);
    return true;
  } catch (error) {
    onProgress(`Could not download the Temporal CLI: ${messageOf(error)}`);
    return false;
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}

async function fromCondaForge(binary: string, onProgress: (line: string) => void): Promise<void> {
  try {
    await installCondaBinary(`temporalio-cli=${release}`, 'temporal', binary, onProgress);
  } catch (error) {
    throw new Error(
      `no Temporal server: TEMPORAL_ADDRESS is not set, "temporal" is not on the PATH, ${origin} is unreachable, and ${messageOf(error)}. Install it: https://docs.temporal.io/cli`,
      { cause: error },
    );
  }
}
