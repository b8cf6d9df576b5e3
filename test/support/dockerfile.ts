import { execFile } from 'node:child_process';
import { cp, mkdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { withCondaPackage } from '../../lab/conda-forge.js';

/*
 * Executes a Dockerfile without a container engine. Each stage is a directory, and each command runs there in
 * its own mount and PID namespaces. A minimal Debian system with Node.js from conda-forge stands in for each
 * base image. This requires root and mmdebstrap.
 */

export interface Image {
  readonly root: string;
  readonly env: string[];
  readonly volumes: string[];
  workdir: string;
  /** `UID:GID` */
  user: string;
  entrypoint: string[];
  cmd: string[];
}

const run = (file: string, ...args: string[]) => promisify(execFile)(file, args, { maxBuffer: 2 ** 26 });

/** Returns the arguments with which `unshare` runs a command as PID 1 in the image. */
export function unshareArguments({ root, workdir, user, env }: Image, command: readonly string[]): string[] {
  const [uid, gid = '0'] = user.split(':');
  const isolation = ['--pid', '--fork', '--mount-proc', `--root=${root}`, `--wd=${workdir}`];
  // Changing the user clears the parent-death signal, so `unshare --kill-child` would have no effect.
  const identity = [
    `--reuid=${uid}`,
    `--regid=${gid}`,
    '--clear-groups',
    '--no-new-privs',
    '--pdeathsig=KILL',
  ];
  return [...isolation, 'setpriv', ...identity, 'env', '-i', ...env, ...command];
}

/** Builds every stage below `directory` and returns the last one. */
export async function buildImage(source: string, directory: string): Promise<Image> {
  const stages = new Map([['context', await copyContext(source, join(directory, 'context'))]]);
  const text = await readFile(join(source, 'Dockerfile'), 'utf8');
  const lines = text
    .replace(/^#.*\n/gm, '')
    .replaceAll('\\\n', '')
    .split('\n');
  let image: Image | undefined;
  for (const line of lines.filter(Boolean)) {
    const [instruction = '', ...words] = line.split(' ');
    if (instruction === 'FROM') {
      const [base = '', , name = 'final'] = words;
      image = await createBase(base, join(directory, name));
      stages.set(name, image.root);
    } else if (!image) throw new Error(`${instruction} precedes FROM`);
    else if (instruction === 'COPY') await copy(image, words, stages);
    else await execute(image, instruction, words.join(' '));
  }
  if (!image) throw new Error('the Dockerfile has no stage');
  return image;
}

async function copyContext(source: string, to: string): Promise<string> {
  const ignored = (await readFile(join(source, '.dockerignore'), 'utf8')).trim().split('\n');
  await mkdir(to);
  await run('tar', '-cf', `${to}.tar`, ...ignored.map((path) => `--exclude=./${path}`), '-C', source, '.');
  await run('tar', '-xf', `${to}.tar`, '-C', to);
  return to;
}

async function createBase(name: string, root: string): Promise<Image> {
  const [, node, suite] = /^(?:node:(\d+)-|debian:)(\w+)-slim$/.exec(name) ?? [];
  if (suite === undefined) throw new Error(`unsupported base image ${name}`);
  await run('unshare', '--mount', 'mmdebstrap', '--variant=minbase', suite, root);
  await cp('/etc/hosts', join(root, 'etc/hosts'));
  if (node !== undefined) {
    const prefix = { directory: `${root}-node`, home: '/opt/node' };
    await withCondaPackage(`nodejs=${node}`, prefix, console.error, async () => {
      await run('cp', '-al', prefix.directory, join(root, prefix.home));
    });
    await run('ln', '-s', '/opt/node/bin/node', '/opt/node/bin/npm', join(root, 'usr/local/bin'));
  }
  const env = ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'];
  // A mirror of the npm registry may need a private certificate authority.
  const authorities = process.env['NODE_EXTRA_CA_CERTS'];
  if (authorities !== undefined) {
    await cp(authorities, join(root, 'etc/extra-ca.pem'), { dereference: true });
    env.push('NODE_EXTRA_CA_CERTS=/etc/extra-ca.pem');
  }
  return { root, env, volumes: [], workdir: '/', user: '0:0', entrypoint: [], cmd: [] };
}

async function copy(image: Image, words: string[], stages: ReadonlyMap<string, string>): Promise<void> {
  const [, stage = 'context', from, to] = /^(?:--from=(\S+) )?(\S+) (\S+)$/.exec(words.join(' ')) ?? [];
  const root = stages.get(stage);
  if (!root || !from || !to) throw new Error(`unsupported instruction COPY ${words.join(' ')}`);
  await run(
    'cp',
    '-aT',
    '--no-preserve=ownership',
    join(root, from),
    join(image.root, resolve(image.workdir, to)),
  );
}

async function execute(image: Image, instruction: string, value: string): Promise<void> {
  switch (instruction) {
    case 'RUN':
      await run('unshare', ...unshareArguments(image, ['/bin/sh', '-c', value]));
      break;
    case 'WORKDIR':
      image.workdir = resolve(image.workdir, value);
      await mkdir(join(image.root, image.workdir), { recursive: true });
      break;
    case 'ENV':
      image.env.push(...value.split(' '));
      break;
    case 'USER':
      image.user = value;
      break;
    case 'VOLUME':
      image.volumes.push(value);
      break;
    case 'ENTRYPOINT':
      image.entrypoint = JSON.parse(value) as string[];
      break;
    case 'CMD':
      image.cmd = JSON.parse(value) as string[];
      break;
    default:
      throw new Error(`unsupported instruction ${instruction}`);
  }
}
