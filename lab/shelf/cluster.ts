import { execFile } from 'node:child_process';
import { chmod, mkdir, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { stringify } from 'yaml';
import { apiVersion, ClusterSpec, groupsIn, type NodeId } from '../../core/index.js';
import { inCheckout } from '../checkout.js';
import { freePort } from '../free-port.js';
import { prepareGoModule } from '../go-module.js';
import { newReachableDirectory } from '../kept-artifact.js';
import { until } from '../postgres/sample-cluster.js';

const versions = ['1.0.0', '2.0.0', '3.0.0'] as const;
export type ShelfVersion = (typeof versions)[number];

const run = promisify(execFile);
const nodeScript = inCheckout('lab/shelf/node.sh');

export interface ShelfCluster {
  /** Holds everything of the cluster, `cluster.yaml` among it. */
  readonly directory: string;
  readonly cluster: ClusterSpec;
  /** The program of a release. */
  program(version: ShelfVersion): string;
  /** Its own admin command, asked of one node. */
  admin(node: NodeId, ...args: readonly string[]): Promise<string>;
  /** The engines of which the data directory of a node has anything, and whatever else lies there. */
  storages(node: NodeId): Promise<string[]>;
  /** Start, stop or ask a node as its team does. */
  node(node: NodeId, verb: 'start' | 'stop' | 'status'): Promise<string>;
  signal(node: NodeId, signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): Promise<void>;
  /** End every process of the cluster and remove the directory. */
  destroy(): Promise<void>;
}

/**
 * A service that a team has written itself, which knows nothing of rollgate: nodes of `lab/programs/shelf` on this host,
 * run by their team's own script. Returns when one of each shard leads and the others follow it.
 */
export async function createShelfCluster({
  name = 'shelf',
  nodes: count = 3,
  shards = 1,
  spares = 0,
  version = '1.0.0',
  directory: given,
  onProgress,
}: {
  readonly name?: string;
  /** Of each shard. */
  readonly nodes?: number;
  /** Raft groups that know nothing of each other: of two, n1 to n3 are the group s1, and n4 to n6 are s2. */
  readonly shards?: number;
  /** Nodes that are ready and in no cluster yet: n4, n5, ... of three. They are for the last shard. */
  readonly spares?: number;
  readonly version?: ShelfVersion;
  /** Must be absent; default: a new one below the temporary directory. */
  readonly directory?: string;
  readonly onProgress?: (line: string) => void;
} = {}): Promise<ShelfCluster> {
  const directory = given ?? (await newReachableDirectory('rollgate-shelf-'));
  const releases = join(directory, 'releases');
  await mkdir(releases, { recursive: true });
  for (const each of versions) {
    const kept = await prepareGoModule(
      {
        name: `shelf-${each}`,
        sources: inCheckout('lab/programs/shelf'),
        programs: { shelf: '.' },
        tags: `release${each.charAt(0)}`,
        label: `shelf ${each}`,
        takes: 'a few seconds plus download time',
      },
      onProgress,
    );
    await symlink(kept.directory, join(releases, each));
  }
  const all = Array.from({ length: count * shards + spares }, (_, i) => `n${i + 1}`);
  const ids = all.slice(0, count * shards);
  const places = await Promise.all(
    all.map(async (id, i) => ({
      id,
      group: shards === 1 ? 'default' : `s${Math.min(shards, Math.floor(i / count) + 1)}`,
      client: `127.0.0.1:${await freePort()}`,
      peer: `127.0.0.1:${await freePort()}`,
    })),
  );
  const programOf = (of: ShelfVersion): string => join(releases, of, 'shelf');
  const host = (id: NodeId) => {
    const script = (verb: string) => [nodeScript, join(directory, id), verb];
    return {
      kind: 'installed',
      machine: { kind: 'local' },
      user: userInfo().username,
      service: { kind: 'command', start: script('start'), stop: script('stop'), status: script('status') },
      package: {
        kind: 'command',
        version: script('version'),
        check: script('check'),
        install: script('install'),
      },
      dataDir: join(directory, id, 'data'),
    };
  };
  const cluster = ClusterSpec.parse({
    name,
    system: 'program',
    settings: {
      adapter: [inCheckout('lab/shelf/adapter.sh'), programOf('2.0.0')],
      process: 'shelf',
      // The default of 2s is too short on a busy test host.
      answerWithin: '5s',
      parameters: Object.fromEntries(
        places.flatMap(
          ({ id, peer }) =>
            [
              [id, peer],
              [`${id}-data`, join(directory, id, 'data')],
            ] as const,
        ),
      ),
    },
    nodes: places.map(({ id, group, client }) => ({ id, group, address: client, host: host(id) })),
  });
  const { name: title, ...spec } = cluster;
  await writeFile(
    join(directory, 'cluster.yaml'),
    stringify({ apiVersion, kind: 'Cluster', metadata: { name: title }, spec }),
  );
  const founders = (group: string) => places.filter((p) => p.group === group && ids.includes(p.id));
  for (const { id, group, client, peer } of places) {
    const bootstrap = founders(group)
      .map((p) => `${p.id}=${p.peer}`)
      .join(',');
    const own = join(directory, id);
    await mkdir(join(own, 'data'), { recursive: true });
    await chmod(own, 0o755);
    await symlink(join(releases, version), join(own, 'current'));
    const settings = {
      ID: id,
      DATA: join(own, 'data'),
      CLIENT: client,
      PEER: peer,
      BOOTSTRAP: ids.includes(id) ? bootstrap : '',
    };
    const lines = Object.entries({ ...settings, RELEASES: releases }).map(([k, v]) => `SHELF_${k}='${v}'\n`);
    await writeFile(join(own, 'settings'), lines.join(''));
  }

  const sample: ShelfCluster = {
    directory,
    cluster,
    program: programOf,
    async admin(id, ...args) {
      const at = places.find((p) => p.id === id)?.client ?? '';
      const { stdout } = await run(programOf('2.0.0'), ['admin', '--at', at, ...args]);
      return stdout;
    },
    async storages(id) {
      const files = await readdir(join(directory, id, 'data'));
      return [...new Set(files.map((file) => engineOf[file] ?? file))].sort();
    },
    async node(id, verb) {
      const { stdout } = await run(nodeScript, [join(directory, id), verb]);
      return stdout.trim();
    },
    async signal(id, signal) {
      process.kill(Number(await this.node(id, 'status')), signal);
    },
    async destroy() {
      for (const id of all) {
        const pid = await this.node(id, 'status');
        if (pid !== '') process.kill(Number(pid), 'SIGKILL');
      }
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
  try {
    await Promise.all(ids.map((id) => sample.node(id, 'start')));
    for (const group of groupsIn(cluster)) {
      await until(`one node of ${group} leads, and all follow it`, async () => {
        const leaders = await Promise.all(
          founders(group).map(({ id }) => sample.admin(id, 'status').then(leaderIn)),
        );
        return leaders[0] !== '' && new Set(leaders).size === 1;
      });
    }
    return sample;
  } catch (error) {
    await sample.destroy();
    throw error;
  }
}

const engineOf: Readonly<Record<string, string>> = {
  'raft.db': 'bolt',
  snapshots: 'bolt',
  'journal.log': 'journal',
  'journal-snapshots': 'journal',
  'storage.json': 'journal',
};

const leaderIn = (status: string): string => /^leader=(.*)$/m.exec(status)?.[1] ?? '';
