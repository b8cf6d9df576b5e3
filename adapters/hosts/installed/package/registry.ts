import type { InstalledNode } from '../node.js';
import { apt } from './apt.js';
import { customInstaller } from './command.js';
import { directoryInstaller } from './directory.js';
import { dnf } from './dnf.js';
import { binaryInstaller } from './file.js';
import type { Installer } from './installer.js';

export function installerOf(host: InstalledNode): Installer {
  const settings = host.package;
  switch (settings.kind) {
    case 'apt':
      return apt(host, settings);
    case 'dnf':
      return dnf(host, settings);
    case 'directory':
      return directoryInstaller(host, settings);
    case 'file':
      return binaryInstaller(host, settings);
    case 'command':
      return customInstaller(host, settings);
  }
}
