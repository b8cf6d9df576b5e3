import type { PackageSettings } from '../settings.js';
import { apt } from './apt.js';
import { ownCommands } from './command.js';
import { linkedDirectory } from './directory.js';
import { dnf } from './dnf.js';
import { programFile } from './file.js';
import type { Package } from './package.js';

export function installerOf(settings: PackageSettings): Package {
  switch (settings.kind) {
    case 'apt':
      return apt(settings);
    case 'dnf':
      return dnf(settings);
    case 'directory':
      return linkedDirectory(settings);
    case 'file':
      return programFile(settings);
    case 'command':
      return ownCommands(settings);
  }
}
