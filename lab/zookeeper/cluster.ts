import { execFile } from 'node:child_process';
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { cacheArtifact, newReachableDirectory } from '../artifact-cache.js';
import { inCheckout } from '../checkout.js';
import { freePort } from '../free-port.js';
import { until } from '../postgres/sample-cluster.js';
import { findPython } from '../python.js';

/** The digest of each release's class path. */
const releases = {
  '3.8.6': 'e429e7dfdd5c58c62a6ca1493ab86e88827fa3ac3e6ff0d4eac765195f5ccd1e',
  '3.9.5': '41238ad6b7dddaf97b710c46a998457a1f78c9d42279fb013970f732f6f6e109',
};

const run = promisify(execFile);
const nodeScript = inCheckout('lab/zookeeper/node.sh');

export interface ZooKeeperCluster {
  readonly directory: string;
  readonly cluster: ClusterSpec;
  /** Sends a four-letter command to every server and returns the responses. */
  command(word: string): Promise<string[]>;
  /** Runs the service script. `status` returns the PID, or an empty string if the server is stopped. */
  node(node: NodeId, verb: 'start' | 'stop' | 'status'): Promise<string>;
  /** Waits until the ensemble has one leader and two followers. */
  untilServing(): Promise<void>;
  /** Kills all servers and removes the directory. */
  destroy(): Promise<void>;
}

/** Downloads Apache's JAR files and their dependencies with Maven, and returns the cached directory. */
async function fetchRelease(version: string, expected: string): Promise<string> {
  const { directory, sha256 } = await cacheArtifact(`zookeeper-${version}`, async (to) => {
    await run('mvn', [
      '--batch-mode',
      '--quiet',
      `--file=${inCheckout('lab/zookeeper/pom.xml')}`,
      `-Dzookeeper.version=${version}`,
      `-DoutputDirectory=${to}`,
      'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies',
    ]);
  });
  if (sha256 !== expected) throw new Error(`${directory} has the digest ${sha256}, not ${expected}`);
  return directory;
}

/**
 * Starts three local ZooKeeper 3.8 servers for testing the adapter in `docs/examples/zookeeper`. Their settings are
 * those of `zoo_sample.cfg` plus addresses. The AdminServer does not start, because Jetty is not on the class path.
 * @throws Error if Python 3, a JDK or Maven is unavailable
 */
export async function createZooKeeperCluster({
  name = 'coordination',
  directory: given,
}: { readonly name?: string; readonly directory?: string } = {}): Promise<ZooKeeperCluster> {
  const python = await findPython('ZooKeeper');
  const directory = given ?? (await newReachableDirectory('rollgate-zookeeper-'));
  const releaseOf = (version: string): string => join(directory, `zookeeper-${version}`);
  for (const [version, sha256] of Object.entries(releases))
    await cp(await fetchRelease(version, sha256), releaseOf(version), { recursive: true });
  const servers = await Promise.all(
    [1, 2, 3].map(async (myid) => ({
      myid,
      id: `zk${myid}`,
      home: join(directory, `zk${myid}`),
      port: await freePort(),
      peer: `server.${myid}=127.0.0.1:${await freePort()}:${await freePort()}`,
    })),
  );
  for (const { myid, home, port } of servers) {
    await mkdir(join(home, 'data'), { recursive: true });
    await writeFile(join(home, 'data/myid'), `${myid}\n`);
    await symlink(releaseOf('3.8.6'), join(home, 'release'));
    const lines = [
      'tickTime=2000',
      'initLimit=10',
      'syncLimit=5',
      `dataDir=${home}/data`,
      `clientPort=${port}`,
      'clientPortAddress=127.0.0.1',
      ...servers.map((s) => s.peer),
    ];
    await writeFile(join(home, 'zoo.cfg'), `${lines.join('\n')}\n`);
  }
  const cluster = ClusterSpec.parse({
    name,
    system: 'program',
    settings: {
      adapter: [python, '-BS', inCheckout('docs/examples/zookeeper/adapter.py')],
      process: 'java',
      answerWithin: '5s',
      parameters: { myid: Object.fromEntries(servers.map((s) => [s.id, s.myid])) },
    },
    nodes: servers.map(({ id, port, home }) => ({
      id,
      address: `127.0.0.1:${port}`,
      host: {
        kind: 'installed',
        machine: { kind: 'local' },
        user: userInfo().username,
        service: {
          kind: 'command',
          start: [nodeScript, home, 'start'],
          stop: [nodeScript, home, 'stop'],
          status: [nodeScript, home, 'status'],
        },
        package: { kind: 'directory', link: join(home, 'release') },
        dataDir: join(home, 'data'),
      },
    })),
    artifacts: Object.fromEntries(Object.keys(releases).map((v) => [v, { path: releaseOf(v) }])),
  });
  const sample: ZooKeeperCluster = {
    directory,
    cluster,
    command: (word) =>
      Promise.all(
        servers.map(({ port }) => {
          const socket = connect(port, '127.0.0.1');
          socket.write(word);
          return text(socket);
        }),
      ),
    node: async (id, verb) => (await run(nodeScript, [join(directory, id), verb])).stdout.trim(),
    untilServing: () =>
      until('the ensemble has a leader and two followers', async () => {
        const modes = (await sample.command('srvr')).map((status) => /^Mode: (.*)$/m.exec(status)?.[1]);
        return modes.sort().join() === 'follower,follower,leader';
      }),
    async destroy() {
      for (const { id } of servers) {
        const pid = await sample.node(id, 'status');
        if (pid !== '') process.kill(Number(pid), 'SIGKILL');
      }
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
  try {
    await Promise.all(servers.map(({ id }) => sample.node(id, 'start')));
    await sample.untilServing();
    return sample;
  } catch (error) {
    await sample.destroy();
    throw error;
  }
}
