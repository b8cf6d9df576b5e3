import type { EffectContext, NodeId } from '../core/index.js';
import { routerHost } from './ask-router.js';
import { program } from '../shell/load-script.js';
import { createScripts } from '../shell/scripts.js';
import type { Reach } from '../shell/settings.js';

/** An entry of `routing` as it may be: what its own file says, and the defaults for the rest. */
export type FoundRouter = Readonly<Record<string, unknown>> & { readonly kind: 'pgbouncer' | 'haproxy' };

const look = program(import.meta.url, './find-routers.sh');

interface Beside {
  readonly router: FoundRouter;
  /** Of a PgBouncer: its file was read; otherwise its entries are a guess. */
  readonly isRead: boolean;
  /** Where its entries lead, as its file has it; empty: it could not be read, or names none. */
  readonly hosts: readonly string[];
}

/** The routers on the machine of a node. Looks only. */
export async function routersBeside(
  machine: Reach,
  node: NodeId,
  ctx: EffectContext,
  scriptsOn = createScripts(),
): Promise<readonly Beside[]> {
  const what = `the host of ${node} (while checking for PgBouncer and HAProxy)`;
  const said = await routerHost(what, scriptsOn(machine).asLogin()).query(look, [], ctx);
  const [, ...found] = `\n${said}`.split('\nrouter ');
  return found.map((text) => {
    const [first = '', ...file] = text.split('\n');
    const lines = file.map((line) => line.replace(/^\| /, '').trim());
    if (!first.startsWith('pgbouncer '))
      return { router: { kind: 'haproxy', machine, ...haproxyIn(lines) }, isRead: true, hosts: [] };
    const { settings, hosts } = pgbouncerIn(lines, node);
    return {
      router: { kind: 'pgbouncer', machine, ...settings },
      isRead: lines.includes('[databases]'),
      hosts,
    };
  });
}

/** A socket is on the machine itself. */
export const isHere = (host: string): boolean => /^(\/|localhost$|127\.|::1$)/.test(host);

/** https://www.pgbouncer.org/config.html */
function pgbouncerIn(
  lines: readonly string[],
  node: NodeId,
): { readonly settings: Record<string, unknown>; readonly hosts: readonly string[] } {
  const from = lines.indexOf('[databases]') + 1;
  const to = lines.findIndex((line, i) => i >= from && line.startsWith('['));
  const entries = lines.slice(from, to < 0 ? undefined : to).flatMap((line) => {
    const [, name, value = ''] = /^([A-Za-z_][\w.-]*|\*)\s*=(.*)$/.exec(line) ?? [];
    return name === undefined ? [] : [{ name, host: /\bhost\s*=\s*(\S+)/.exec(value)?.[1] ?? '/' }];
  });
  const one = (key: string): string | undefined =>
    lines.flatMap((line) => new RegExp(`^${key}\\s*=\\s*(\\S+)`).exec(line)?.[1] ?? [])[0];
  const [port, socket] = [one('listen_port'), one('unix_socket_dir')];
  const settings = {
    ...(port !== undefined && port !== '6432' && { port: Number(port) }),
    ...(socket !== undefined && socket !== '/var/run/postgresql' && { sockets: [socket] }),
    writes: entries.length > 0 ? entries.map(({ name }) => name) : ['*'],
    // Its clients come to this node alone.
    ...(entries.length > 0 && entries.every(({ host }) => isHere(host)) && { beside: node }),
  };
  return { settings, hosts: entries.map(({ host }) => host) };
}

/** https://docs.haproxy.org/3.0/configuration.html */
function haproxyIn(lines: readonly string[]): Record<string, unknown> {
  const sockets = lines.filter((line) => /^stats\s+socket\s+\//.test(line));
  const admin = sockets.filter((line) => /\slevel\s+admin\b/.test(line));
  const isOwnerOnly = (line: string): boolean => /\smode\s+0?[0-7][0145]{2}\b/.test(line);
  const chosen = admin.find((line) => !isOwnerOnly(line)) ?? admin[0] ?? sockets[0] ?? '';
  const socket = chosen.split(/\s+/)[2];
  const writes = new Set<string>();
  let section = '';
  for (const line of lines) {
    section = /^(?:backend|listen)\s+(\S+)/.exec(line)?.[1] ?? section;
    // Patroni's own checks, which let the primary alone through.
    if (/^(option\s+httpchk|http-check)\b.*\/(primary|master|leader|read-write)\b/.test(line))
      writes.add(section);
  }
  return {
    ...(socket !== undefined && socket !== '/run/haproxy/admin.sock' && { socket }),
    // HAProxy creates the socket before it drops its privileges.
    ...(isOwnerOnly(chosen) && { user: /\suser\s+(\S+)/.exec(chosen)?.[1] ?? 'root' }),
    ...(writes.size > 0 && { writes: [...writes] }),
  };
}
