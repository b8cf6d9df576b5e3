import type { PackageArtifact } from '../../../../core/index.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
import type { InstalledNode } from '../node.js';
import { architectures, exactRpms } from './dnf-commands.js';

/* Each check returns undefined if it passes. */

type Blocker = ArtifactState | undefined;

/** dnf 5 lacks `--disableexcludes` and `--downloaddir`, and stores version locks in another file. */
export async function unsupportedDnf(host: InstalledNode): Promise<Blocker> {
  const { stdout } = await host.asLogin('readlink -f "$(command -v dnf)"', []);
  if (!stdout.toString('utf8').trim().endsWith('/dnf5')) return undefined;
  return unavailable(
    'the host uses dnf 5, but rollgate supports only dnf 4',
    'Set host.package.kind to "command" and provide custom commands to check and install a version',
  );
}

/** Name, architecture and version in dnf's transaction table. A long name wraps the row. */
const transactionRow = new RegExp(`^ (\\S+)\\s+${architectures}\\s+(\\S+-\\S+)\\s`, 'gm');

/**
 * A run installs only the declared packages: other services use libraries such as OpenSSL, and a rollback would not
 * restore them.
 * @param transaction the output of a trial installation
 */
export function undeclaredDependencies(artifact: PackageArtifact, transaction: string): Blocker {
  const others = [...transaction.matchAll(transactionRow)].flatMap(([, name = '', , version = '']) =>
    name in artifact.packages ? [] : [`${name}-${version}`],
  );
  if (others.length === 0) return undefined;
  return unavailable(
    `installing ${exactRpms(artifact).join(' ')} also requires ${others.join(', ')}`,
    `First install the dependencies on the host with "dnf install ${others.join(' ')}". If a dependency requires the new server version, add that dependency to the package list of each version in spec.artifacts instead`,
  );
}
