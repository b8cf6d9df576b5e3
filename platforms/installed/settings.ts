import { z } from 'zod';
import { AbsolutePath, Command, Reach, UserName, Word } from '../../machines/settings.js';

/** What runs the node there. */
const ServiceSettings = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('systemd').describe('A unit of systemd.'),
    unit: Word.describe('Its name, e.g. postgresql@17-main.'),
  }),
  z.strictObject({
    kind: z.literal('command').describe('Commands of your own, run as the user who logs in.'),
    start: Command.describe('Starts the node, and returns.'),
    stop: Command.describe('Ends it cleanly, and keeps it from being started again.'),
    status: Command.describe('Prints the process ID of the node, or nothing when it does not run.'),
  }),
]);
export type ServiceSettings = z.infer<typeof ServiceSettings>;

/** What installs its software there. */
const PackageSettings = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('apt').describe("Debian's packages."),
    name: Word.describe('The package whose version counts as that of the node, e.g. postgresql-17.'),
  }),
  z.strictObject({
    kind: z.literal('dnf').describe("Red Hat's packages, also those of Rocky and Alma."),
    name: Word.describe('The package whose version counts as that of the node, e.g. postgresql17-server.'),
  }),
  z.strictObject({
    kind: z.literal('directory').describe('A directory for each version, and a link to the one that counts.'),
    link: AbsolutePath.refine(
      (path) => !/^\/(usr\/(local\/)?)?(s?bin|lib\d*)\/?$/.test(path),
      'a link of its own, not a system directory; for a binary in such a directory, use kind: file or a package',
    ).describe('The link that the service starts its program by, e.g. /opt/etcd.'),
  }),
  z.strictObject({
    kind: z
      .literal('file')
      .describe('A program that was copied to its place by hand, and needs nothing else.'),
    path: AbsolutePath.describe('The file that the service starts, e.g. /usr/local/bin/etcd.'),
    from: z
      .string()
      .regex(/^https?:\/\/[^\s'"]+\{version\}[^\s'"]*$/, 'the address of an archive, with {version} in it')
      .optional()
      .describe(
        'Where each machine gets the archive (.tar.gz) of a release from, its makers or a mirror of yours; {version} stands for the version. Default: releases lie there already.',
      ),
  }),
  z.strictObject({
    kind: z.literal('command').describe('Commands of your own, run as the user who logs in.'),
    version: Command.describe('Prints the version that is installed.'),
    check: Command.describe(
      'Changes nothing; exit code 0 when the version that follows as last argument can be installed.',
    ),
    install: Command.describe('Installs the version that follows as last argument; the node is stopped.'),
  }),
]);
export type PackageSettings = z.infer<typeof PackageSettings>;

/** `host` of a node that is run as it was before rollgate came. */
export const InstalledHostSettings = z.strictObject({
  kind: z
    .literal('installed')
    .describe('The node is installed and run as it always was, on whichever machine.'),
  machine: Reach.describe('Where it is, and how it is reached.'),
  service: ServiceSettings.describe('What runs the node.'),
  package: PackageSettings.describe('What installs its versions.'),
  dataDir: AbsolutePath.describe('Where the system keeps its data.'),
  user: UserName.describe('The user whom the data belongs to, e.g. postgres.'),
  record: AbsolutePath.optional().describe(
    "Directory of rollgate's own record of the node, where that user may write. Default: the one that the data directory is in.",
  ),
});
export type InstalledHostSettings = z.infer<typeof InstalledHostSettings>;
