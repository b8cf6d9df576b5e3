// Copies shell scripts and stylesheets next to the modules in dist that load them, and removes obsolete copies.
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';

const assetsIn = (directory) =>
  readdirSync(directory, { recursive: true }).filter((path) => /\.(sh|py|css)$/.test(path));
for (const directory of ['adapters', 'activities']) {
  for (const path of assetsIn(directory)) cpSync(`${directory}/${path}`, `dist/${directory}/${path}`);
}
for (const path of assetsIn('dist')) {
  if (!existsSync(path)) rmSync(`dist/${path}`);
}
