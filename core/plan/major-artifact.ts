import type { MajorChange } from '../ports/node/majors.js';
import { compareVersions } from './version-path.js';

/** Returns the highest release of the new major version that the cluster file declares. */
export const declaredRelease = ({ to, artifacts }: MajorChange): string | undefined =>
  Object.keys(artifacts)
    .filter((version) => version.split('.')[0] === to)
    .sort(compareVersions)
    .at(-1);
