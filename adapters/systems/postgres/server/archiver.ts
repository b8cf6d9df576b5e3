/**
 * Returns the archive library or command, or an empty string if the server does not archive. The result may contain
 * credentials. A command that discards WAL, such as `true`, is no archiver. `false` retains WAL, and is a failing one.
 */
export function archiverOf({
  settings,
}: {
  readonly settings: Readonly<Record<string, string | undefined>>;
}): string {
  const archiver = (settings['archive_library'] || settings['archive_command'] || '').trim();
  const discardsWal = /^((\/usr)?\/bin\/)?(true|:|cd \.|exit 0)$/.test(archiver);
  return settings['archive_mode'] === 'off' || discardsWal ? '' : archiver;
}
