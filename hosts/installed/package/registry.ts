import type { Machine } from '../machine.js';
import { apt } from './apt.js';
import { ownCommands } from './command.js';
import { linkedDirectory } from './directory.js';
import { dnf } from './dnf.js';
import { programFile } from './file.js';
import type { Package } from './package.js';

export function installerOf(machine: Machine): Package {
  const settings = machine.package;
  switch (settings.kind) {
    case 'apt':
      return apt(machine, settings);
    case 'dnf':
      return dnf(machine, settings);
    case 'directory':
      return linkedDirectory(machine, settings);
    case 'file':
      return programFile(machine, settings);
    case 'command':
      return ownCommands(machine, settings);
  }
}
