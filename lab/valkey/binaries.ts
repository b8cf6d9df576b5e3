import { cp, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { withCondaPackage } from '../conda-forge.js';
import { cacheArtifact, type CachedArtifact } from '../artifact-cache.js';

/** Both versions write RDB format 80, so a downgrade is possible. */
export const valkeyVersions = ['9.0.3', '9.1.0'] as const;
export type ValkeyVersion = (typeof valkeyVersions)[number];

/** The binaries load their libraries from `../lib`. */
const files = ['bin/valkey-server', 'bin/valkey-cli', 'lib/libssl.so.3', 'lib/libcrypto.so.3'];

/**
 * Downloads Valkey from conda-forge unless it is cached.
 * @throws Error if the download fails
 */
export const prepareValkey = (
  version: ValkeyVersion,
  onProgress: (line: string) => void = () => undefined,
): Promise<CachedArtifact> =>
  cacheArtifact(`valkey-${version}`, async (to, home) => {
    const directory = `${to}.package`;
    await withCondaPackage(`valkey-server=${version}`, { directory, home }, onProgress, async () => {
      for (const folder of ['bin', 'lib']) await mkdir(join(to, folder), { recursive: true });
      for (const file of files) await cp(join(directory, file), join(to, file), { dereference: true });
    });
  });
