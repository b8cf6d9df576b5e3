import type { Member } from '../clone/members.js';
import { type Findings, notRestored, testRestore } from '../scratch/restore.js';
import type { SchemaSize } from '../scratch/schema-size.js';
import type { Sessions } from '../server/sessions.js';
import { checkChanges, type VersionChange } from './detect.js';
import { type Installation, installationObstacles } from './installations.js';

interface MajorUpgrade extends VersionChange {
  /** The databases that the upgrade includes. */
  readonly schemas: readonly SchemaSize[];
  /** The databases that `pg_upgrade` converts although they are not replicated. */
  readonly alsoConverted?: readonly string[];
  /** The installations that already exist. The first one runs the throwaway instance. */
  readonly installations: readonly Installation[];
  /** The reason to omit the throwaway instance, which takes longest. */
  readonly whyNotRestored: string | undefined;
}

export async function checkCompatibility(
  sessions: Sessions,
  primary: Member,
  major: MajorUpgrade,
): Promise<Findings> {
  const { schemas, installations, whyNotRestored } = major;
  const upgrade = {
    ...major,
    databases: [...schemas.map(({ database }) => database), ...(major.alsoConverted ?? [])],
  };
  const changes = await checkChanges(sessions, primary, upgrade);
  const obstacles = [
    ...changes.obstacles,
    ...(await installationObstacles(sessions, primary, upgrade, installations)),
  ];
  const [installation] = installations;
  const restore =
    installation && whyNotRestored === undefined && obstacles.every(({ acceptAs }) => acceptAs !== undefined)
      ? await testRestore(sessions, primary, schemas, { ...upgrade, ...installation })
      : notRestored(whyNotRestored ?? 'other checks have failed');
  return { obstacles: [...obstacles, ...restore.obstacles], notes: [...restore.notes, ...changes.notes] };
}
