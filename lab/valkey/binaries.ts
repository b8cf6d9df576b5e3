import { cp, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Product } from '../../adapters/systems/valkey/context.js';
import { withCondaPackage } from '../conda-forge.js';
import { cacheArtifact, type CachedArtifact } from '../artifact-cache.js';

/** Both versions write RDB format 80, so a downgrade is possible. */
export const valkeyVersions = ['9.0.3', '9.1.0'] as const;
/** These versions write RDB formats 11 and 12. */
export const redisVersions = ['7.2.11', '7.4.7'] as const;

/** The binaries load their libraries from `../lib`. */
const libraries = ['lib/libssl.so.3', 'lib/libcrypto.so.3'];

/**
 * Downloads Valkey or Redis from conda-forge unless it is cached.
 * @throws Error if the download fails
 */
export const prepareValkey = (
  version: string,
  onProgress: (line: string) => void = () => undefined,
  product: Product = 'valkey',
): Promise<CachedArtifact> =>
  cacheArtifact(`${product}-${version}`, async (to, home) => {
    const directory = `${to}.package`;
    await withCondaPackage(`${product}-server=${version}`, { directory, home }, onProgress, async () => {
      for (const folder of ['bin', 'lib']) await mkdir(join(to, folder), { recursive: true });
      for (const file of [`bin/${product}-server`, `bin/${product}-cli`, ...libraries])
        await cp(join(directory, file), join(to, file), { dereference: true });
    });
  });
