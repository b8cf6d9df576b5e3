import { type PackageArtifact, RollgateError } from '../../../../core/index.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
import type { InstalledNode } from '../node.js';
import { installFailed, stagingFailed } from './installer.js';

/** Returns the remedy, without a final period, for a version that is available but not permitted by sudo. */
export function declareRemedy(version: string, { packages }: PackageArtifact): string {
  const entries = Object.entries(packages).map(([name, exact]) => `${name}: '${exact}'`);
  return `Add '${version}': { packages: { ${entries.join(', ')} } } to artifacts in the cluster file, and install the updated sudoers rules from "rollgate host-access"`;
}

export const notDeclared = (node: string, version: string): RollgateError =>
  new RollgateError(
    'ARTIFACT_ABSENT',
    `node ${node} is installed from packages, but the cluster file lists no packages for version ${version}`,
    `List the packages for ${version} under artifacts in the cluster file, then run the plan again.`,
  );

export const notFetched = (host: InstalledNode, wanted: readonly string[], output: string): RollgateError =>
  stagingFailed(host, `could not stage ${wanted.join(' ')} on the host. Last output:\n${output}`);

export const notInstalled = (host: InstalledNode, wanted: readonly string[], output: string): RollgateError =>
  installFailed(host, `${host.package.kind} failed to install ${wanted.join(' ')}. Last output:\n${output}`);

export const notOffered = (name: string, version: string, listCommand: string): ArtifactState =>
  unavailable(
    `no repository configured on the host provides ${name} ${version}`,
    `Add a repository that provides ${name} ${version} to the host ("${listCommand} ${name}" lists the available versions)`,
  );

export const wrongVersion = (name: string, version: string, declared: string | undefined): ArtifactState => ({
  kind: 'unknown',
  reason: `the spec.artifacts entry for ${version} specifies ${declared ? `version ${declared}` : 'no version'} of package ${name}`,
});

/**
 * The package manager would also upgrade the packages that require the exact version of `name`. Unless the artifact
 * lists them, nothing verifies that a rollback can restore them.
 */
export function checkDependents(
  name: string,
  dependents: readonly string[],
  { packages }: PackageArtifact,
): ArtifactState | undefined {
  const omitted = dependents.filter((dependent) => packages[dependent] === undefined);
  if (omitted.length === 0) return undefined;
  return unavailable(
    `${omitted.join(', ')} must be upgraded together with ${name} because of an exact version dependency`,
    `Add ${omitted.join(', ')} to the package list of each version in spec.artifacts`,
  );
}
