import { type PackageArtifact, RollgateError } from '../../../core/index.js';

/* What installers of packages with exact versions say alike, whatever they are called. */

/** What to write where a run may not install what the machine offers; has no full stop. */
export function toDeclare(version: string, { packages }: PackageArtifact): string {
  const entries = Object.entries(packages).map(([name, exact]) => `${name}: '${exact}'`);
  return `Add '${version}': { packages: { ${entries.join(', ')} } } to artifacts in the cluster file, and install the updated sudoers rules from "rollgate host-access"`;
}

export const notDeclared = (node: string, version: string): RollgateError =>
  new RollgateError(
    'ARTIFACT_ABSENT',
    `node ${node} is installed from packages, but the cluster file lists no packages for version ${version}`,
    `List the packages for ${version} under artifacts in the cluster file, then run the plan again.`,
  );

export const notFetched = (node: string, wanted: readonly string[], said: string): RollgateError =>
  new RollgateError(
    'HOST_INSTALL_FAILED',
    `node ${node}: could not stage ${wanted.join(' ')} on the host. Last output:\n${said}`,
    'The installed version has not changed. Fix the problem on the host and retry.',
  );

export const notInstalled = (
  node: string,
  installer: 'apt' | 'dnf',
  wanted: readonly string[],
  said: string,
): RollgateError =>
  new RollgateError(
    'HOST_INSTALL_FAILED',
    `node ${node}: ${installer} failed to install ${wanted.join(' ')}. Last output:\n${said}`,
    'Fix the problem on the host and retry, or roll back.',
  );
