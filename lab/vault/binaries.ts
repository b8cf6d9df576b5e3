import { join } from 'node:path';
import { cacheArtifact, type CachedArtifact } from '../artifact-cache.js';
import { installCondaBinary } from '../conda-forge.js';

/**
 * Downloads Vault from conda-forge unless it is cached. The binary is `bin/vault` in the artifact's directory.
 * @throws Error if the download fails
 */
export const prepareVault = (
  version: string,
  onProgress: (line: string) => void = () => undefined,
): Promise<CachedArtifact> =>
  cacheArtifact(`vault-${version}`, (to) =>
    installCondaBinary(`vault=${version}`, 'vault', join(to, 'bin', 'vault'), onProgress),
  );
