import { cp, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { withCondaPackage } from '../conda-forge.js';
import { keepArtifact, type KeptArtifact } from '../kept-artifact.js';

/** Both write RDB format 80, so there is a way back. */
export const valkeyVersions = ['9.0.3', '9.1.0'] as const;
export type ValkeyVersion = (typeof valkeyVersions)[number];

/** The programs look for the libraries in `../lib`. */
const files = ['bin/valkey-server', 'bin/valkey-cli', 'lib/libssl.so.3', 'lib/libcrypto.so.3'];

/** @throws Error when conda-forge cannot be reached, and it was not kept before */
export const prepareValkey = (
  version: ValkeyVersion,
  say: (line: string) => void = () => undefined,
): Promise<KeptArtifact> =>
  keepArtifact(`valkey-${version}`, async (to, home) => {
    const directory = `${to}.package`;
    await withCondaPackage(`valkey-server=${version}`, { directory, home }, say, async () => {
      for (const folder of ['bin', 'lib']) await mkdir(join(to, folder), { recursive: true });
      for (const file of files) await cp(join(directory, file), join(to, file), { dereference: true });
    });
  });
