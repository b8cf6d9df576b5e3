import { execFile } from 'node:child_process';
import { cp, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Agent, request } from 'undici';
import { stringify } from 'yaml';
import { z } from 'zod';
import { ClusterSpec, messageOf } from '../../../core/index.js';
import { inCheckout } from '../../checkout.js';
import { prepareEtcd, prepareGoTool } from '../../etcd/binaries.js';
import { freePort } from '../../free-port.js';
import { until } from '../../postgres/sample-cluster.js';
import type { Change } from '../generate.js';
import type { Changed } from '../run.js';
import { leftBehind, together } from '../together.js';
import { keepWriting } from '../writer.js';

type Flags = Readonly<Record<string, string | undefined>>;

export interface EtcdChange extends Change {
  /** Of every member, beside the usual ones; without a value one is left out. */
  readonly flags?: (member: Member, all: Members) => Flags;
  /** Where they stand; default: in the command. */
  readonly flagsIn?: 'environment' | 'file';
  readonly peerTls?: boolean;
  /** By which name a machine is known to others; default its address. */
  readonly host?: string;
  readonly names?: string;
  /** Before there is a member. */
  readonly first?: (all: Members) => Promise<unknown>;
  /** On the running cluster. */
  readonly then?: (all: Members) => Promise<unknown>;
  /** What its owner writes into `settings` of the cluster file. */
  readonly settings?: (all: Members) => object;
  /** Who depended on the cluster and is left behind, in words. */
  readonly left?: (all: Members) => Promise<string | undefined>;
}

export interface Member {
  readonly name: string;
  readonly directory: string;
  readonly client: number;
  readonly peer: number;
}

/** Three members on this machine, with TLS and a login, run by a script of their team. */
export interface Members {
  readonly directory: string;
  readonly members: readonly Member[];
  /** Of root. */
  readonly password: string;
  /** A call of the gateway as root; of whichever member answers, unless one is named. */
  call(path: string, body?: object, member?: Member): Promise<Record<string, unknown>>;
  /** Ends with the cluster. */
  every(ms: number, what: () => Promise<unknown>): void;
  /** Once more, with these flags as well. */
  restart(flags: Flags): Promise<void>;
}

const run = promisify(execFile);
const script = inCheckout('lab/pairs/etcd/node.sh');
const versions = ['3.5.35', '3.6.16'] as const;

export const encode = (text: string): string => Buffer.from(text).toString('base64');
/** All keys that begin with it; a prefix here ends with a slash, and `0` comes after that. */
const below = (prefix: string): object => ({
  key: encode(prefix),
  range_end: encode(prefix.replace(/\/$/, '0')),
});

export async function makeMembers(
  changes: readonly EtcdChange[],
  { name, directory }: { name: string; directory: string },
): Promise<Changed> {
  await mkdir(directory);
  const releases: Record<string, string> = {};
  for (const version of versions) {
    releases[version] = join(directory, `etcd-v${version}`);
    await cp((await prepareEtcd(version)).directory, releases[version], { recursive: true });
  }
  const tls = join(directory, 'tls');
  await mkdir(tls);
  await run((await prepareGoTool('certificates')).program, [tls]);
  const prefix = changes.find((c) => c.names)?.names ?? 'etcd-';
  const members: Member[] = [];
  for (const n of [1, 2, 3]) {
    const own = join(directory, `${n}`);
    await mkdir(join(own, 'data'), { recursive: true, mode: 0o700 });
    await symlink(releases['3.5.35'] ?? '', join(own, 'release'));
    members.push({ name: `${prefix}${n}`, directory: own, client: await freePort(), peer: await freePort() });
  }
  const [ca, cert, key] = await Promise.all(
    ['ca.pem', 'client.pem', 'client.key'].map((file) => readFile(join(tls, file))),
  );
  const dispatcher = new Agent({ connect: { ca, cert, key } });
  const timers: NodeJS.Timeout[] = [];
  const password = `p:ss "w'rd`;
  let token: string | undefined;
  const ask = async (member: Member, path: string, body?: object): Promise<Record<string, unknown>> => {
    const answer = await request(`https://127.0.0.1:${member.client}${path}`, {
      dispatcher,
      headersTimeout: 5000,
      bodyTimeout: 5000,
      method: body ? 'POST' : 'GET',
      ...(body && { body: JSON.stringify(body) }),
      headers: token === undefined ? {} : { authorization: token },
    });
    const said = await answer.body.text();
    if (answer.statusCode !== 200) throw new Error(`${path}: ${answer.statusCode} ${said.slice(0, 200)}`);
    return z.record(z.string(), z.unknown()).parse(JSON.parse(said));
  };
  const withLogin = async (member: Member, path: string, body?: object) => {
    try {
      return await ask(member, path, body);
    } catch (error) {
      if (token === undefined || !/invalid auth token|user name is empty/.test(messageOf(error))) throw error;
      token = undefined;
      token = String((await ask(member, '/v3/auth/authenticate', { name: 'root', password })).token);
      return ask(member, path, body);
    }
  };
  const all: Members = {
    directory,
    members,
    password,
    async call(path, body = {}, member) {
      const errors: string[] = [];
      for (const each of member ? [member] : members) {
        try {
          return await withLogin(each, path, body);
        } catch (error) {
          errors.push(messageOf(error));
        }
      }
      throw new Error(errors.join('; '));
    },
    every: (ms, what) => void timers.push(setInterval(() => void what().catch(() => undefined), ms)),
    async restart(more) {
      for (const member of members) {
        await run(script, [member.directory, 'stop']);
        await start(member, { ...flagsOf(member), ...more });
        await until(`${member.name} is healthy`, () => isHealthy(member));
      }
    },
  };
  const isHealthy = async (member: Member): Promise<boolean> =>
    (await ask(member, '/health')).health === 'true';

  const flagsOf = (m: Member): Flags => together(changes.map((c) => c.flags?.(m, all)));
  const host = changes.find((c) => c.host)?.host ?? '127.0.0.1';
  const scheme = changes.some((c) => c.peerTls) ? 'https' : 'http';
  const peerOf = (m: Member): string => `${scheme}://${host}:${m.peer}`;
  const files = { 'cert-file': 'server.pem', 'key-file': 'server.key', 'trusted-ca-file': 'ca.pem' };
  const certificates = Object.entries(files).map(([flag, file]) => ({
    [flag]: join(tls, file),
    ...(scheme === 'https' && { [`peer-${flag}`]: join(tls, file) }),
  }));
  const start = async (member: Member, more: Flags): Promise<void> => {
    const flags: Flags = {
      name: member.name,
      'data-dir': join(member.directory, 'data'),
      'listen-client-urls': `https://127.0.0.1:${member.client}`,
      'advertise-client-urls': `https://${host}:${member.client}`,
      'listen-peer-urls': `${scheme}://127.0.0.1:${member.peer}`,
      'initial-advertise-peer-urls': peerOf(member),
      'initial-cluster': members.map((m) => `${m.name}=${peerOf(m)}`).join(),
      'initial-cluster-token': name,
      ...together(certificates),
      ...more,
    };
    const set = Object.entries(flags).flatMap(([flag, value]) =>
      value === undefined ? [] : [[flag, value] as const],
    );
    await writeFile(
      join(member.directory, 'command'),
      await commandOf(member, set, changes.find((c) => c.flagsIn)?.flagsIn),
    );
    await run(script, [member.directory, 'start']);
  };
  const destroy = async (): Promise<void> => {
    for (const timer of timers) clearInterval(timer);
    for (const member of members) {
      const pid = (await run(script, [member.directory, 'status'])).stdout.trim();
      if (pid !== '') process.kill(Number(pid), 'SIGKILL');
    }
    await dispatcher.destroy();
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  };
  try {
    for (const { first } of changes) await first?.(all);
    await Promise.all(members.map((m) => start(m, flagsOf(m))));
    for (const m of members) await until(`${m.name} is healthy`, () => isHealthy(m));
    await all.call('/v3/auth/user/add', { name: 'root', password });
    await all.call('/v3/auth/role/add', { name: 'root' });
    await all.call('/v3/auth/user/grant', { user: 'root', role: 'root' });
    await all.call('/v3/auth/enable');
    token = 'none yet';
    for (const { then } of changes) await then?.(all);
    await writeFile(join(directory, 'password'), password, { mode: 0o600 });
    const cluster = ClusterSpec.parse({
      name,
      system: 'etcd',
      settings: Object.assign(
        {
          peers: Object.fromEntries(members.map((m) => [m.name, `${host}:${m.peer}`])),
          tls: { ca: join(tls, 'ca.pem'), cert: join(tls, 'client.pem'), key: join(tls, 'client.key') },
          peerTls: scheme === 'https',
          user: 'root',
          password: `file:${join(directory, 'password')}`,
          requestTimeout: '10s',
        },
        ...changes.map((c) => c.settings?.(all)),
      ) as object,
      nodes: members.map((m) => ({
        id: m.name,
        address: `127.0.0.1:${m.client}`,
        host: {
          kind: 'installed',
          machine: { kind: 'local' },
          user: userInfo().username,
          service: {
            kind: 'command',
            start: [script, m.directory, 'start'],
            stop: [script, m.directory, 'stop'],
            status: [script, m.directory, 'status'],
          },
          package: { kind: 'directory', link: join(m.directory, 'release') },
          dataDir: join(m.directory, 'data'),
        },
      })),
      artifacts: Object.fromEntries(versions.map((version) => [version, { path: releases[version] }])),
    });
    return {
      cluster,
      to: '3.6.16',
      destroy,
      write: () =>
        keepWriting(
          (no) => all.call('/v3/kv/put', { key: encode(`app/${no}`), value: '' }).then(() => undefined),
          async () => {
            const { kvs } = Keys.parse(await all.call('/v3/kv/range', { ...below('app/'), keys_only: true }));
            return kvs.map((kv) => Number(Buffer.from(kv.key, 'base64').toString().split('/')[1]));
          },
        ),
      async look(version) {
        let faults: string[] = [];
        const isWell = async (): Promise<boolean> => (faults = await faultsOf(all, version)).length === 0;
        await until('all is well', isWell, 20_000).catch(() => undefined);
        return faults;
      },
      left: () => leftBehind(changes, all),
    };
  } catch (error) {
    await destroy();
    throw error;
  }
}

const Keys = z.object({
  kvs: z.array(z.object({ key: z.string() })).default([]),
  count: z.string().default('0'),
});
const Status = z.object({
  version: z.string(),
  leader: z.string().default('0'),
  header: z.object({ member_id: z.string() }),
  errors: z.array(z.string()).default([]),
});

/** A shell reads it, and becomes the member. */
async function commandOf(
  { directory }: Member,
  flags: readonly (readonly [string, string])[],
  flagsIn: EtcdChange['flagsIn'],
): Promise<string> {
  const quoted = (value: string): string => `'${value.replaceAll("'", `'\\''`)}'`;
  const program = quoted(join(directory, 'release/etcd'));
  if (flagsIn === 'environment') {
    const set = flags.map(
      ([flag, value]) => `export ETCD_${flag.replaceAll('-', '_').toUpperCase()}=${quoted(value)}\n`,
    );
    return `${set.join('')}exec ${program}\n`;
  }
  if (flagsIn === 'file') {
    // https://github.com/etcd-io/etcd/blob/v3.5.35/etcd.conf.yml.sample
    const secure = /^(peer-)?((?:cert|key|trusted-ca)-file|client-cert-auth)$/;
    const document: Record<string, unknown> = {};
    for (const [flag, value] of flags) {
      const [, peer, own] = secure.exec(flag) ?? [];
      const section = `${peer ?? 'client-'}transport-security`;
      const parsed = /^(\d+|true|false)$/.test(value) ? (JSON.parse(value) as unknown) : value;
      if (own === undefined) document[flag] = parsed;
      else document[section] = { ...(document[section] as object | undefined), [own]: parsed };
    }
    const file = join(directory, 'etcd.yml');
    await writeFile(file, stringify(document));
    return `exec ${program} --config-file=${quoted(file)}\n`;
  }
  return `exec ${program} ${flags.map(([flag, value]) => quoted(`--${flag}=${value}`)).join(' ')}\n`;
}

async function faultsOf(all: Members, version: string): Promise<string[]> {
  const faults: string[] = [];
  const leaders = new Set<string>();
  for (const member of all.members) {
    try {
      const pid = (await run(script, [member.directory, 'status'])).stdout.trim();
      if (pid === '') faults.push(`${member.name} does not run in the hands of its team`);
      const status = Status.parse(await all.call('/v3/maintenance/status', {}, member));
      if (status.version !== version) faults.push(`${member.name} has ${status.version}`);
      if (status.leader === '0') faults.push(`${member.name} follows nobody`);
      leaders.add(status.leader);
      if (status.errors.length > 0) faults.push(`${member.name} says ${status.errors.join(', ')}`);
    } catch (error) {
      faults.push(`${member.name} does not answer: ${messageOf(error)}`);
    }
  }
  if (leaders.size !== 1) faults.push(`leaders: ${[...leaders].join(', ') || 'none'}`);
  try {
    await all.call('/v3/kv/put', { key: encode('look'), value: '' });
    const { count } = Keys.parse(await all.call('/v3/kv/range', { ...below('rollgate/'), count_only: true }));
    if (count !== '0') faults.push(`${count} keys of rollgate are still there`);
  } catch (error) {
    faults.push(`no member takes writes: ${messageOf(error)}`);
  }
  return faults;
}
