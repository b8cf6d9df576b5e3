import type { ArtifactReport, ArtifactSpec, ClusterSpec } from '../core/index.js';

type Artifacts = ClusterSpec['artifacts'];

/**
 * If the cluster file omits a digest or a whole version, the first host's report defines it. Returns the
 * completed artifacts, and the reports with every host that differs marked as failed.
 */
export function pinArtifacts(
  artifacts: Artifacts,
  reports: readonly ArtifactReport[],
): { readonly artifacts: Artifacts; readonly reports: readonly ArtifactReport[] } {
  const pinned: Record<string, ArtifactSpec> = { ...artifacts };
  const compared = reports.map((report): ArtifactReport => {
    const { version, state } = report;
    const reported: ArtifactSpec | undefined =
      state.kind === 'ok' && state.path !== undefined ? { path: state.path } : undefined;
    const artifact = pinned[version] ?? reported;
    if (state.kind === 'ok' && state.packages) {
      const [expected, actual] = [artifact?.packages ?? state.packages, state.packages].map(formatPackages);
      pinned[version] ??= { packages: state.packages };
      if (actual === expected) return report;
      const reason = `the available packages differ between hosts (${actual} on this host, ${expected} on another)`;
      return { ...report, state: { kind: 'unknown', reason } };
    }
    if (artifact?.path === undefined || state.kind !== 'ok') return report;
    const expected = artifact.sha256 ?? state.sha256;
    pinned[version] = { path: artifact.path, sha256: expected };
    if (state.sha256 === expected) return report;
    return { ...report, state: { kind: 'differs', expected, actual: state.sha256 } };
  });
  return { artifacts: pinned, reports: compared };
}

const formatPackages = (packages: Readonly<Record<string, string>>): string =>
  Object.entries(packages)
    .map(([name, version]) => `${name}=${version}`)
    .sort()
    .join(' ');
