import { program } from '../../shell/load-script.js';
import { fencedSetting, probeRole, streamName } from '../../systems/postgres/server/objects.js';
import type { PgbouncerSettings } from './settings.js';

/*
 * What is done beside PgBouncer. Nothing that comes from a file of the user's is part of a script: all of it is in `$1`, `$2` ...
 */

export const scripts = {
  hold: program(import.meta.url, './hold.sh'),
  release: program(import.meta.url, './release.sh'),
  errand: program(import.meta.url, './watchdog.sh'),
  held: program(import.meta.url, './held.sh'),
  reconnect: program(import.meta.url, './reconnect.sh'),
  inspect: program(import.meta.url, './inspect.sh'),
  leave: program(import.meta.url, './leave.sh'),
};

/**
 * Of a node: whether it takes no writes of clients. In a storage migration both sides have a primary, and on the one that is closed
 * the probe, an ordinary client, may not log in.
 *
 * Who owns a database sets the search_path of its sessions, and must not have a function of his own called by a superuser.
 */
const closed = `SET LOCAL search_path = pg_catalog; SELECT pg_is_in_recovery()
  OR coalesce(current_setting('${fencedSetting}', true), '') <> '' OR EXISTS (SELECT FROM pg_roles r, pg_subscription s
  WHERE r.rolname = '${probeRole}' AND NOT r.rolcanlogin AND s.subname IN ('${streamName('forward')}', '${streamName('back')}'))`;

/**
 * What each of them is given first.
 * @param nodes the addresses of the nodes, as PgBouncer's files have them
 * @param here that of the node whose clients alone it serves
 */
export const scriptArguments = (
  { sockets, port, admin, files, writes, login }: PgbouncerSettings,
  nodes: readonly string[],
  here = '',
): string[] => [
  sockets.join(' '),
  String(port),
  admin,
  files.join(' '),
  writes.join(' '),
  `user=${login.user} dbname=${login.database} application_name=rollgate`,
  nodes.join(' '),
  closed,
  here,
];
