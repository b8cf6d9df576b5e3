// Removes build output whose source file no longer exists, so that it is not published.
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const inRoot = (folder) => fileURLToPath(new URL(`../../${folder}`, import.meta.url));
for (const path of readdirSync(inRoot('dist'), { recursive: true })) {
  const [, source] = /^(.+?)(?:\.d\.c?ts|\.c?js(?:\.map)?)$/.exec(path) ?? [];
  if (source === undefined || path.startsWith('workflow-bundle')) continue;
  if (!existsSync(inRoot(`${source}.ts`)) && !existsSync(inRoot(`${source}.cts`)))
    rmSync(join(inRoot('dist'), path), { force: true });
}
