// Removes from dist what an earlier build made of a source that is no longer there; it would be published.
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const at = (folder) => fileURLToPath(new URL(`../../${folder}`, import.meta.url));
for (const path of readdirSync(at('dist'), { recursive: true })) {
  const [, source] = /^(.+?)(?:\.d\.c?ts|\.c?js(?:\.map)?)$/.exec(path) ?? [];
  if (source === undefined || path.startsWith('workflow-bundle')) continue;
  if (!existsSync(at(`${source}.ts`)) && !existsSync(at(`${source}.cts`)))
    rmSync(join(at('dist'), path), { force: true });
}
