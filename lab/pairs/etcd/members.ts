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
import type { ChangedCluster } from '../run.js';
import { findBrokenDependents, mergeRecords } from '../combine.js';
import { keepWriting } from '../writer.js';

/* Builds and verifies the etcd clusters of the pairwise test (`../main.ts`). */

type Flags = Readonly<Record<string, string | undefined>>;

export interface EtcdChange extends Change {
  /** Additional flags for each member. An `undefined` value removes a flag. */
  readonly flags?: (member: Member, etcd: Members) => Flags;
  /** How the flags are passed. Defaults to the command line. */
  readonly flagsIn?: 'environment' | 'file';
  readonly peerTls?: boolean;
  /** The host name that members advertise. Defaults to 127.0.0.1. */
  readonly host?: string;
  /** The prefix of the member names. */
  readonly names?: string;
  /** Runs before the members start. */
  readonly prepare?: (etcd: Members) => Promise<unknown>;
  /** Runs after the cluster has started. */
  readonly afterStart?: (etcd: Members) => Promise<unknown>;
  /** Returns additional `settings` for the cluster file. */
  readonly settings?: (etcd: Members) => object;
  /** Describes a dependent client that the upgrade broke, or returns `undefined` if there is none. */
  readonly checkDependents?: (etcd: Members) => Promise<string | undefined>;
}

export interface Member {
  readonly name: string;
  readonly directory: string;
  readonly client: number;
  readonly peer: number;
}

/** Three local members with TLS and authentication, controlled by `node.sh`. */
export interface Members {
  readonly directory: string;
  readonly members: readonly Member[];
  /** The password of etcd's root user. */
  readonly password: string;
  /** Calls the JSON gateway as root, on the given member or on the first one that responds. */
  call(path: string, body?: object, member?: Member): Promise<Record<string, unknown>>;
  /** Repeats an action until the cluster is destroyed. */
  every(ms: number, action: () => Promise<unknown>): void;
  /** Restarts the members one at a time with additional flags. */
  restart(flags: Flags): Promise<void>;
}

const run = promisify(execFile);
const script = inCheckout('lab/pairs/etcd/node.sh');
const versions = ['3.5.35', '3.6.16'] as const;

export const encode = (text: string): string => Buffer.from(text).toString('base64');
/** Returns the key range of a prefix. The prefix must end with `/`, whose successor in ASCII is `0`. */
const prefixRange = (prefix: string): object => ({
  key: encode(prefix),
  range_end: encode(prefix.replace(/\/$/, '0')),
});

export async function makeMembers(
  changes: readonly EtcdChange[],
  { name, directory }: { name: string; directory: string },
): Promise<ChangedCluster> {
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
    const nodeDir = join(directory, `${n}`);
    await mkdir(join(nodeDir, 'data'), { recursive: true, mode: 0o700 });
    await symlink(releases['3.5.35'] ?? '', join(nodeDir, 'release'));
    members.push({
      name: `${prefix}${n}`,
      directory: nodeDir,
      client: await freePort(),
      peer: await freePort(),
    });
  }
  const [ca, cert, key] = await Promise.all(
    ['ca.pem', 'client.pem', 'client.key'].map((file) => readFile(join(tls, file))),
  );
  const dispatcher = new Agent({ connect: { ca, cert, key } });
  const timers: NodeJS.Timeout[] = [];
  const password = `p:ss "w'rd`;
  let token: string | undefined;
  const send = async (member: Member, path: string, body?: object): Promise<Record<string, unknown>> => {
    const response = await request(`https://127.0.0.1:${member.client}${path}`, {
      dispatcher,
      headersTimeout: 5000,
      bodyTimeout: 5000,
      method: body ? 'POST' : 'GET',
      ...(body && { body: JSON.stringify(body) }),
      headers: token === undefined ? {} : { authorization: token },
    });
    const text = await response.body.text();
    if (response.statusCode !== 200) throw new Error(`${path}: ${response.statusCode} ${text.slice(0, 200)}`);
    return z.record(z.string(), z.unknown()).parse(JSON.parse(text));
  };
  const withLogin = async (member: Member, path: string, body?: object) => {
    try {
      return await send(member, path, body);
    } catch (error) {
      if (token === undefined || !/invalid auth token|user name is empty/.test(messageOf(error))) throw error;
      token = undefined;
      token = String((await send(member, '/v3/auth/authenticate', { name: 'root', password })).token);
      return send(member, path, body);
    }
  };
  const etcd: Members = {
    directory,
    members,
    password,
    async call(path, body = {}, member) {
      const errors: string[] = [];
      for (const target of member ? [member] : members) {
        try {
          return await withLogin(target, path, body);
        } catch (error) {
          errors.push(messageOf(error));
        }
      }
      throw new Error(errors.join('; '));
    },
    every: (ms, action) => void timers.push(setInterval(() => void action().catch(() => undefined), ms)),
    async restart(extraFlags) {
      for (const member of members) {
        await run(script, [member.directory, 'stop']);
        await start(member, { ...flagsOf(member), ...extraFlags });
        await until(`${member.name} is healthy`, () => isHealthy(member));
      }
    },
  };
  const isHealthy = async (member: Member): Promise<boolean> =>
    (await send(member, '/health')).health === 'true';

  const flagsOf = (m: Member): Flags => mergeRecords(changes.map((c) => c.flags?.(m, etcd)));
  const host = changes.find((c) => c.host)?.host ?? '127.0.0.1';
  const scheme = changes.some((c) => c.peerTls) ? 'https' : 'http';
  const peerOf = (m: Member): string => `${scheme}://${host}:${m.peer}`;
  const files = { 'cert-file': 'server.pem', 'key-file': 'server.key', 'trusted-ca-file': 'ca.pem' };
  const certificates = Object.entries(files).map(([flag, file]) => ({
    [flag]: join(tls, file),
    ...(scheme === 'https' && { [`peer-${flag}`]: join(tls, file) }),
  }));
  const start = async (member: Member, extraFlags: Flags): Promise<void> => {
    const flags: Flags = {
      name: member.name,
      'data-dir': join(member.directory, 'data'),
      'listen-client-urls': `https://127.0.0.1:${member.client}`,
      'advertise-client-urls': `https://${host}:${member.client}`,
      'listen-peer-urls': `${scheme}://127.0.0.1:${member.peer}`,
      'initial-advertise-peer-urls': peerOf(member),
      'initial-cluster': members.map((m) => `${m.name}=${peerOf(m)}`).join(),
      'initial-cluster-token': name,
      ...mergeRecords(certificates),
      ...extraFlags,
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
    for (const { prepare } of changes) await prepare?.(etcd);
    await Promise.all(members.map((m) => start(m, flagsOf(m))));
    for (const m of members) await until(`${m.name} is healthy`, () => isHealthy(m));
    await etcd.call('/v3/auth/user/add', { name: 'root', password });
    await etcd.call('/v3/auth/role/add', { name: 'root' });
    await etcd.call('/v3/auth/user/grant', { user: 'root', role: 'root' });
    await etcd.call('/v3/auth/enable');
    token = 'none yet';
    for (const { afterStart } of changes) await afterStart?.(etcd);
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
        ...changes.map((c) => c.settings?.(etcd)),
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
          (no) => etcd.call('/v3/kv/put', { key: encode(`app/${no}`), value: '' }).then(() => undefined),
          async () => {
            const { kvs } = Keys.parse(
              await etcd.call('/v3/kv/range', { ...prefixRange('app/'), keys_only: true }),
            );
            return kvs.map((kv) => Number(Buffer.from(kv.key, 'base64').toString().split('/')[1]));
          },
        ),
      async verify(version) {
        let problems: string[] = [];
        const hasNoProblems = async (): Promise<boolean> =>
          (problems = await findProblems(etcd, version)).length === 0;
        await until('the cluster is healthy', hasNoProblems, 20_000).catch(() => undefined);
        return problems;
      },
      checkDependents: () => findBrokenDependents(changes, etcd),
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

/** Returns the shell code that `node.sh` sources to execute the member. */
async function commandOf(
  { directory }: Member,
  flags: readonly (readonly [string, string])[],
  flagsIn: EtcdChange['flagsIn'],
): Promise<string> {
  const quoted = (value: string): string => `'${value.replaceAll("'", `'\\''`)}'`;
  const binary = quoted(join(directory, 'release/etcd'));
  if (flagsIn === 'environment') {
    const set = flags.map(
      ([flag, value]) => `export ETCD_${flag.replaceAll('-', '_').toUpperCase()}=${quoted(value)}\n`,
    );
    return `${set.join('')}exec ${binary}\n`;
  }
  if (flagsIn === 'file') {
    // https://github.com/etcd-io/etcd/blob/v3.5.35/etcd.conf.yml.sample
    const secure = /^(peer-)?((?:cert|key|trusted-ca)-file|client-cert-auth)$/;
    const document: Record<string, unknown> = {};
    for (const [flag, value] of flags) {
      const [, peer, tlsKey] = secure.exec(flag) ?? [];
      const section = `${peer ?? 'client-'}transport-security`;
      const parsed = /^(\d+|true|false)$/.test(value) ? (JSON.parse(value) as unknown) : value;
      if (tlsKey === undefined) document[flag] = parsed;
      else document[section] = { ...(document[section] as object | undefined), [tlsKey]: parsed };
    }
    const file = join(directory, 'etcd.yml');
    await writeFile(file, stringify(document));
    return `exec ${binary} --config-file=${quoted(file)}\n`;
  }
  return `exec ${binary} ${flags.map(([flag, value]) => quoted(`--${flag}=${value}`)).join(' ')}\n`;
}

async function findProblems(etcd: Members, version: string): Promise<string[]> {
  const problems: string[] = [];
  const leaders = new Set<string>();
  for (const member of etcd.members) {
    try {
      const pid = (await run(script, [member.directory, 'status'])).stdout.trim();
      if (pid === '') problems.push(`${member.name} is not running under its service script`);
      const status = Status.parse(await etcd.call('/v3/maintenance/status', {}, member));
      if (status.version !== version) problems.push(`${member.name} has ${status.version}`);
      if (status.leader === '0') problems.push(`${member.name} has no leader`);
      leaders.add(status.leader);
      if (status.errors.length > 0) problems.push(`${member.name} reports ${status.errors.join(', ')}`);
    } catch (error) {
      problems.push(`${member.name} is unreachable: ${messageOf(error)}`);
    }
  }
  if (leaders.size !== 1) problems.push(`leaders: ${[...leaders].join(', ') || 'none'}`);
  try {
    await etcd.call('/v3/kv/put', { key: encode('look'), value: '' });
    const { count } = Keys.parse(
      await etcd.call('/v3/kv/range', { ...prefixRange('rollgate/'), count_only: true }),
    );
    if (count !== '0') problems.push(`${count} rollgate keys remain`);
  } catch (error) {
    problems.push(`no member accepts writes: ${messageOf(error)}`);
  }
  return problems;
}
