/** The newest release of each major version whose notes changes.ts and the version rules cover. */
const reviewedReleases = ['13.23', '14.25', '15.20', '16.16', '17.12', '18.7', '19.0'];
export const reviewedOn = '2027-01-03';
export const newestMajor = 19;

export const majorOfRelease = (version: string): number => parseInt(version, 10);

/** A major version alone stands for its newest release, and a prerelease such as `19rc1` for its first. */
const minorOf = (version: string): number =>
  /^\d+$/.test(version) ? Infinity : parseInt(/^\d+\.(\d+)/.exec(version)?.[1] ?? '0', 10);

/** Whether a version has a change that first appeared in the releases `since`. All later major versions have it. */
export function hasChange(version: string, since: readonly string[]): boolean {
  const major = majorOfRelease(version);
  const first = since.find((release) => majorOfRelease(release) === major);
  return first === undefined
    ? since.every((release) => majorOfRelease(release) < major)
    : minorOf(version) >= minorOf(first);
}

export const releaseNotes = (version: string): string =>
  `https://www.postgresql.org/docs/release/${version}/`;

export function unreviewedNotes(version: string): string[] {
  const successors = reviewedReleases.map((release) => `${majorOfRelease(release)}.${minorOf(release) + 1}`);
  if (!hasChange(minorOf(version) === Infinity ? `${version}.0` : version, successors)) return [];
  return [
    `PostgreSQL ${version} is newer than rollgate's tables of defective releases and incompatible changes. Read the migration section of ${releaseNotes(version)}`,
  ];
}

export const may2025 = ['13.21', '14.18', '15.13', '16.9', '17.5'];
export const august2026 = ['14.24', '15.19', '16.15', '17.11', '18.6'];
export const november2026 = ['14.25', '15.20', '16.16', '17.12', '18.7'];
