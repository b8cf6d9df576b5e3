import type { MajorChange } from '../ports/node/majors.js';
import { compareVersions } from './version-path.js';

export const declaredRelease = ({ to, artifacts }: MajorChange): string | undefined =>
  Object.keys(artifacts)
    .filter((version) => version.split('.')[0] === to)
    .sort(compareVersions)
    .at(-1);
