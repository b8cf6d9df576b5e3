// Builds dist unless it is up to date. Types are checked separately, by `npm run types`.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';

const stamp = 'dist/lab/sources.sha256';
const { include } = JSON.parse(readFileSync('tsconfig.build.json', 'utf8'));
const sources = include
  .flatMap((folder) => readdirSync(folder, { recursive: true }).map((path) => `${folder}/${path}`))
  .filter((path) => /\.(c?ts|mjs|sh|py|css)$/.test(path));
const hash = createHash('sha256');
for (const path of [...sources.sort(), 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json']) {
  hash.update(path).update(readFileSync(path));
}
const digest = hash.digest('hex');

if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== digest) {
  rmSync(stamp, { force: true });
  execFileSync('tsc', ['-p', 'tsconfig.build.json', '--noCheck'], { stdio: 'inherit' });
  await import('./prune-dist.mjs');
  await import('./copy-assets.mjs');
  await import('./bundle-workflows.mjs');
  writeFileSync(stamp, digest);
}
