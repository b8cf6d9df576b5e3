import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ClusterSpec } from '../../core/spec.js';
import { invokeAdapter as askAdapter } from '../../adapters/systems/program/adapter.js';
import {
  type Arguments,
  BaseRequest as Question,
  requests,
  type Verb,
} from '../../adapters/systems/program/protocol.js';
import { loadPlugins } from '../../adapters/registry/plugins.js';
import { fullReleases, ofRelease, readJson, releases } from './release.js';
import { createUserProject, type UserProject } from './user-project.js';

const unexpected = (): never => {
  throw new Error('these adapters need no host and no secret');
};
const dependencies = { host: unexpected, secrets: { resolve: unexpected, redact: (text: string) => text } };

describe.each(releases)('R-KEEP-1: programs that were written for %s', (release) => {
  let project: UserProject;
  let said: string;
  beforeAll(async () => {
    project = createUserProject();
    const files = ['program.mts', 'exports.mts'].map((file) => project.copy(ofRelease(release, file)));
    said = await project.compile(...files);
  });
  afterAll(() => project.remove());

  it('compile: every name is there, and fits', () => {
    expect(said).toBe('');
  });

  it('find every value that they import', async () => {
    expect(await project.run('exports.mjs')).toEqual({ code: 0, stdout: '', stderr: '' });
  });
});

it.each(fullReleases)('R-KEEP-1: plugins that were written for %s are loaded', async (release) => {
  const project = createUserProject();
  try {
    const balancer = ofRelease(release, 'plugins/balancer.mts');
    expect(await project.compile(project.copy(balancer))).toBe('');
    const files = [`${project.directory}/balancer.mjs`, ofRelease(release, 'plugins/shelf.mjs')];
    const { systems, hosts, routers } = await loadPlugins(files);
    expect([systems, hosts, routers].map((parts) => Object.keys(parts))).toEqual([
      ['shelf'],
      ['rack'],
      ['balancer', 'doors'],
    ]);
  } finally {
    project.remove();
  }
});

it.each(fullReleases)('R-KEEP-1: the adapter template of %s works', async (release) => {
  const project = createUserProject();
  const usual = process.env['TMPDIR'];
  // Where the made-up service of the adapter keeps its log.
  process.env['TMPDIR'] = project.directory;
  try {
    const adapter = ['bash', ofRelease(release, 'adapters/adapter.sh')];
    const cluster = ClusterSpec.parse({
      ...{ name: 'made-up', system: 'program', settings: { adapter, process: 'x', answerWithin: '60s' } },
      nodes: [{ id: 'n1', address: '127.0.0.1:1', host: { kind: 'installed' } }],
    });
    const ask = <V extends Verb>(verb: V, args: Arguments[V]) =>
      askAdapter(
        dependencies,
        ...([cluster, 'n1', verb, args, { signal: new AbortController().signal }] as const),
      );
    expect(await ask('describe', {})).toMatchObject({ protocol: 1, system: 'made-up' });
    await ask('write', { entries: [['a/1', 'x']] });
    expect(await ask('observe', {})).toMatchObject({ role: 'primary', applied: 1, voters: ['n1'] });
    expect(await ask('read', { prefix: 'a/', stale: true })).toEqual({ entries: [['a/1', 'x']] });
    await ask('erase', { prefix: 'a/' });
    expect(await ask('read', { prefix: '', stale: false })).toEqual({ entries: [] });
  } finally {
    if (usual === undefined) delete process.env['TMPDIR'];
    else process.env['TMPDIR'] = usual;
    project.remove();
  }
});

it.each(fullReleases.slice(2))('R-KEEP-1: a host kind that was written for %s is loaded', async (release) => {
  const { hostKinds = {} } = await loadPlugins([ofRelease(release, 'plugins/minimal-host.mjs')]);
  expect(Object.keys(hostKinds)).toEqual(['minimal']);
});

const exchanges = fullReleases
  .slice(1)
  .flatMap((release) =>
    (
      readJson(ofRelease(release, 'adapters/exchanges.json')) as { request: { verb: Verb }; answer: object }[]
    ).map((exchange) => ({ ...exchange, release })),
  );

it.each(exchanges)(
  'R-KEEP-1: the adapter verb $request.verb works as in $release',
  async ({ request, answer }) => {
    const {
      cluster: { name, nodes },
      node,
      parameters,
      withinMs,
    } = Question.parse(request);
    const cluster = ClusterSpec.parse({
      name,
      system: 'program',
      settings: { adapter: ['adapter'], process: 'x', parameters },
      nodes: nodes.map((each) => ({ ...each, host: { kind: 'installed' } })),
    });
    const args = requests[request.verb].parse(request);
    const result = askAdapter(dependencies, cluster, node.id, request.verb, args, {
      signal: new AbortController().signal,
      timeoutMs: withinMs,
      by({ input }) {
        expect(JSON.parse(input)).toMatchObject(request);
        return Promise.resolve({ kind: 'answered', output: JSON.stringify(answer) });
      },
    });
    if ('refused' in answer) await expect(result).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
    else expect(await result).toMatchObject(answer);
  },
);
