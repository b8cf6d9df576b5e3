import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { constants, existsSync } from 'node:fs';
import { chmod, copyFile, mkdir, mkdtemp, open, rename, rm, writeFile } from 'node:fs/promises';
import { basename, delimiter, dirname, isAbsolute, join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf, RollgateError } from '../../core/index.js';
import { withFile } from '../../adapters/hosts/local/durable-file.js';
import { cacheDirectory, type Environment, stateDirectory } from './state.js';

const run = promisify(execFile);

const release = '1.7.0';
/** The server in that release. Some builds report their CLI version as `0.0.0-DEV`, so it cannot be compared. */
const oldestServer = '1.31.0';

interface Source {
  readonly url: string;
  readonly sha256: string;
}

const upstream = (platform: string, sha256: string): Source => ({
  url: `https://github.com/temporalio/cli/releases/download/v${release}/temporal_cli_${release}_${platform}.tar.gz`,
  sha256,
});

const pinnedSources: Readonly<Record<string, readonly Source[]>> = {
  'linux-x64': [
    upstream('linux_amd64', '8b5de72e622f4ae062d0d5d948ca398de6212d63b2f25766a1cb810a3dc2d0ed'),
    {
      url: `https://conda.anaconda.org/conda-forge/linux-64/temporalio-cli-${release}-h643be8f_0.conda`,
      sha256: 'e9f74c86435a94c29c3dd4118c68743d0e6ab871fb58a1413899a79a3b97eb72',
    },
  ],
  'linux-arm64': [
    upstream('linux_arm64', 'f78d8cf0353b4e04c9024f11e66eaba372f07efe9956de0f41cf03bd31c302f3'),
  ],
  'darwin-x64': [
    upstream('darwin_amd64', 'a289156e464bdbb667a125b5e94abeab98a74814771ea4828731970cab4e907c'),
  ],
  'darwin-arm64': [
    upstream('darwin_arm64', '88a59ea7b1a51309a873e2a914360865123d5b36528d55f8d7c34c6d79007fda'),
  ],
};

interface FindOptions {
  readonly env?: Environment;
  readonly signal?: AbortSignal;
  readonly sources?: readonly Source[];
  /** The server version that created the database, if there is one. */
  readonly databaseVersion?: string | undefined;
  /** Where to keep a copy of a CLI from the PATH, so that the database can be opened after that CLI is updated. */
  readonly copy?: string;
}

const seriesOf = (version: string): string => version.split('.', 2).join('.');

/**
 * Returns the path of the Temporal CLI from the PATH, the copy, the cache or a download, in that order. The CLI never
 * migrates an existing database, so its server must have the minor version that created the database.
 */
export async function findTemporal(log: (line: string) => void, options: FindOptions = {}): Promise<string> {
  const { env = process.env, databaseVersion, copy } = options;
  const cached = join(cacheDirectory(env), `temporal-${release}`, 'temporal');
  const installed = (env['PATH'] ?? '')
    .split(delimiter)
    .filter((directory) => isAbsolute(directory))
    .map((directory) => join(directory, 'temporal'));
  const matchesDatabase = (version: string): boolean =>
    seriesOf(version) === seriesOf(databaseVersion ?? version);
  for (const binary of [...installed, copy, cached]) {
    if (binary === undefined || !existsSync(binary)) continue;
    try {
      if (!matchesDatabase(await supportedServerVersion(binary))) continue;
      if (
        copy !== undefined &&
        installed.includes(binary) &&
        (databaseVersion === undefined || !existsSync(copy))
      )
        await keepCopy(binary, copy, log);
      return binary;
    } catch (error) {
      log(`Ignoring ${binary}: ${messageOf(error)}`);
    }
  }
  if (matchesDatabase(oldestServer)) return downloadRelease(cached, log, options);
  throw new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `Temporal server ${databaseVersion ?? ''} created the embedded database, but no Temporal CLI with that minor server version was found`,
    `Add a CLI with that server version to the PATH (https://github.com/temporalio/cli/releases). If no run is unfinished, you can instead move ${join(stateDirectory(env), 'temporal.db*')} elsewhere, which removes the history of finished runs.`,
  );
}

/** A failure is only logged, because it must not keep a run from resuming. */
async function keepCopy(binary: string, copy: string, log: (line: string) => void): Promise<void> {
  const partial = `${copy}.partial-${process.pid}`;
  try {
    await copyFile(binary, partial, constants.COPYFILE_FICLONE);
    await withFile(open(partial), (file) => file.sync());
    await rename(partial, copy);
  } catch (error) {
    log(`Warning: could not copy ${binary}: ${messageOf(error)}. Finish your runs before you update it.`);
    await rm(partial, { force: true });
  }
}

async function downloadRelease(
  cached: string,
  log: (line: string) => void,
  options: FindOptions,
): Promise<string> {
  const platform = `${process.platform}-${process.arch}`;
  const { signal, sources = pinnedSources[platform] ?? [] } = options;
  const failures: string[] = [];
  for (const source of sources) {
    log(`Downloading Temporal CLI ${release} from ${new URL(source.url).host} (first use only)`);
    try {
      await install(await download(source, signal), source, cached);
      return cached;
    } catch (error) {
      signal?.throwIfAborted();
      const reason = messageOf(error instanceof Error ? (error.cause ?? error) : error);
      log(`The download failed: ${reason}`);
      failures.push(`${source.url}: ${reason}`);
    }
  }
  throw new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `could not download the Temporal CLI: ${failures.join('; ') || `no release is available for ${platform}`}`,
    `Install Temporal CLI ${release}${options.databaseVersion === undefined ? ' or later' : ''} on the PATH (https://docs.temporal.io/cli), or set HTTPS_PROXY if this host needs a proxy.`,
  );
}

export async function supportedServerVersion(binary: string): Promise<string> {
  const { stdout } = await run(binary, ['--version'], { timeout: 30_000 });
  const server = /server (\d+\.\d+\.\d+)/i.exec(stdout)?.[1];
  if (server !== undefined && server.localeCompare(oldestServer, 'en', { numeric: true }) >= 0) return server;
  throw new Error(`its server version is ${server ?? 'unknown'}, but ${oldestServer} or later is required`);
}

async function download({ url, sha256 }: Source, signal?: AbortSignal): Promise<Buffer> {
  const { EnvHttpProxyAgent, fetch } = await import('undici');
  const dispatcher = new EnvHttpProxyAgent({ headersTimeout: 60_000, bodyTimeout: 60_000 });
  try {
    const response = await fetch(url, { dispatcher, signal });
    if (!response.ok) throw new Error(`HTTP status ${response.status}`);
    const content = Buffer.from(await response.arrayBuffer());
    const actual = createHash('sha256').update(content).digest('hex');
    if (actual !== sha256) throw new Error(`the SHA-256 checksum is ${actual}, but ${sha256} is required`);
    return content;
  } finally {
    await dispatcher.destroy();
  }
}

/** Extracts the binary and renames it into place, so that concurrent commands never see a partial file. */
async function install(archive: Buffer, { url }: Source, binary: string): Promise<void> {
  await mkdir(dirname(binary), { recursive: true });
  const cwd = await mkdtemp(`${binary}.partial-`);
  try {
    const isConda = url.endsWith('.conda');
    const member = isConda ? 'bin/temporal' : 'temporal';
    await writeFile(join(cwd, 'archive'), archive);
    // A conda package is a ZIP file that contains a tar file compressed with Zstandard.
    if (isConda) await run('unzip', ['-q', 'archive'], { cwd });
    const tarFile = isConda ? `pkg-${basename(url, '.conda')}.tar.zst` : 'archive';
    await run('tar', ['--no-same-owner', '-xf', tarFile, member], { cwd });
    await chmod(join(cwd, member), 0o755);
    await withFile(open(join(cwd, member)), (file) => file.sync());
    await rename(join(cwd, member), binary);
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
