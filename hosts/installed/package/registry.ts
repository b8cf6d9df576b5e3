import type { Machine } from '../machine.js';
import { apt } from './apt.js';
import { ownCommands } from './command.js';
import { linkedDirectory } from './directory.js';
import { dnf } from './dnf.js';
import { programFile } from './file.js';
import type { Package } from './package.js';

/** Returns the installer that the node's `host.package` setting selects. */
export function installerOf(host: Machine): Package {
  const settings = host.package;
  switch (settings.kind) {
    case 'apt':
      return apt(host, settings);
    case 'dnf':
      return dnf(host, settings);
    case 'directory':
      return linkedDirectory(host, settings);
    case 'file':
      return programFile(host, settings);
    case 'command':
      return ownCommands(host, settings);
  }
}
