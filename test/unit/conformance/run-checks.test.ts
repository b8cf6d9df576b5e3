import { hostname } from 'node:os';
import { describe, expect, it } from 'vitest';
import { known, type NodeView } from '../../../core/index.js';
import { runChecks, type Tried } from '../../../conformance/run-checks.js';
import { type Flaws, SmallService } from '../../fakes/small-service.js';

const run = async (
  service: SmallService,
  options: {
    accept?: string[];
    breakNodes?: boolean;
    signal?: AbortSignal;
    announce?: (line: string) => void;
  } = {},
): Promise<readonly Tried[]> =>
  runChecks({
    cluster: service.cluster,
    system: service.system,
    host: service.host,
    timeouts: { requestMs: 60, recoveryMs: 400, pollMs: 1 },
    breakNodes: true,
    signal: new AbortController().signal,
    onTried: () => undefined,
    announce: () => undefined,
    ...options,
  });

const ended = (tried: readonly Tried[], kind: Tried['kind']): string[] =>
  tried.filter((t) => t.kind === kind).map((t) => t.name);

const calm = ['answers', 'steady', 'one-cluster', 'same-process', 'writes', 'ledger'];
const breaking = ['frozen-node', 'dead-node', 'switchover', 'dead-primary', 'level'];

const isAs = (service: SmallService, state: string): boolean => service.nodes.some((n) => n.state === state);
/** Everything that a node says when it runs. */
const wellKnown = (service: SmallService): Partial<NodeView> => ({
  reachable: known(true),
  role: known('replica'),
  serving: known(true),
  lag: known(0),
  position: known({ offset: service.node(service.primary).log.length, text: '' }),
});
let looks = 0;

describe('R-OWN-2: each check finds what it is for, and nothing else does', () => {
  it.each<[check: string, flaw: string, Flaws]>([
    [
      'answers',
      'a fact is not told',
      { says: ({ id }) => (id === 'b' ? { lag: { kind: 'unknown', reason: 'no' } } : {}) },
    ],
    ['answers', 'a look takes too long', { looksTake: () => 80 }],
    [
      'steady',
      'the epoch of a replica is made up',
      { says: ({ id }) => (id === 'b' ? { epoch: known(++looks) } : {}) },
    ],
    [
      'one-cluster',
      'a node names another cluster',
      { says: ({ id }) => (id === 'c' ? { identity: known('two') } : {}) },
    ],
    [
      'one-cluster',
      'a replica follows nobody',
      { says: ({ id }) => (id === 'c' ? { upstream: known(undefined) } : {}) },
    ],
    ['same-process', 'another process answers', { otherProcess: 'b' }],
    ['writes', 'a replica acknowledges and forgets', { forgets: (by) => by === 'b' }],
    ['ledger', 'a client is told a write that was not done', { forgets: (by) => by === 'client 2' }],
    [
      'frozen-node',
      'a frozen node is shown as it was',
      { says: ({ id }, s) => (s.node(id).state === 'frozen' ? wellKnown(s) : {}) },
    ],
    ['frozen-node', 'a look waits for a frozen node', { looksTake: (s) => (isAs(s, 'frozen') ? 80 : 0) }],
    [
      'frozen-node',
      'a node that has missed writes says lag 0',
      { says: ({ id }, s) => (s.node(id).behindFor > 0 ? { lag: known(0) } : {}) },
    ],
    [
      'dead-node',
      'a dead node is shown as it was',
      { says: ({ id }, s) => (s.node(id).state === 'dead' && s.primary === 'a' ? wellKnown(s) : {}) },
    ],
    ['dead-primary', 'a write is on the primary alone', { keepsToItself: (s) => s.epoch === 3 }],
    [
      'level',
      'nodes change at different entries',
      {
        says: ({ id }, s) =>
          id === 'b' && s.level.since > 0 ? { levelSince: known({ offset: 9, text: '9' }) } : {},
      },
    ],
  ])('%s: %s', async (check, _flaw, flaws) => {
    const tried = await run(new SmallService(flaws));
    expect(ended(tried, 'fails'), JSON.stringify(tried, undefined, 1)).toEqual([check]);
    // No node is broken by the word of an adapter that is wrong about whole ones.
    if (calm.includes(check)) expect(ended(tried, 'blocked')).toEqual(expect.arrayContaining(breaking));
    else expect(ended(tried, 'blocked')).toEqual([]);
  });

  it('switchover: a replica does not follow, which is said so, and that it stays so', async () => {
    const says: Flaws['says'] = ({ id }, s) => (id === 'b' && s.epoch > 1 ? { upstream: known('a') } : {});
    const tried = await run(new SmallService({ says }));
    expect(tried.find((t) => t.name === 'switchover')).toMatchObject({
      kind: 'fails',
      seen: expect.stringMatching(/^b .*primary c: b .* a\b/) as string,
      remedy: expect.stringContaining('attach') as string,
    });
  });

  it('switchover: the epoch stays', async () => {
    const tried = await run(new SmallService({ epochStays: true }));
    expect(ended(tried, 'fails')).toEqual(['switchover']);
  });
});

describe('R-OWN-2: what a test may do', () => {
  it('every check holds for a service that has no flaw, and nothing is left', async () => {
    const service = new SmallService();
    const tried = await run(service);
    expect(ended(tried, 'holds'), JSON.stringify(tried, undefined, 1)).toEqual([...calm, ...breaking]);
    expect(service.nodes.map((n) => n.state)).toEqual(['running', 'running', 'running']);
    expect(service.level.active).toBe('1');
    expect(service.holders.size).toBe(0);
  });

  it('no node is touched unless it was allowed', async () => {
    const service = new SmallService();
    const tried = await run(service, { breakNodes: false });
    expect(ended(tried, 'holds')).toEqual(calm);
    expect(ended(tried, 'not-tried')).toEqual([...breaking.toSpliced(2, 0, 'drain'), 'members', 'storage']);
    expect(service).toMatchObject({ epoch: 1, level: { since: 0 } });
    expect(service.nodes.map((n) => n.pid)).toEqual([1, 2, 3]);
  });

  it('a cluster that a run works on is refused', async () => {
    const service = new SmallService();
    service.holders.set('b', { cluster: 'small', temporal: 'of a team', runId: 'run-1', since: 'noon' });
    await expect(run(service)).rejects.toMatchObject({ code: 'DATA_HELD' });
    expect(service.holders.size).toBe(1);
  });

  it('who interrupts it gets everything back', async () => {
    const service = new SmallService();
    const interrupt = new AbortController();
    const announce = (line: string): void => {
      if (/^Killing .* c$/.test(line)) setTimeout(() => interrupt.abort(), 5);
    };
    await expect(run(service, { signal: interrupt.signal, announce })).rejects.toThrow();
    expect(service.nodes.map((n) => n.state)).toEqual(['running', 'running', 'running']);
    expect(service.nodes.some((n) => n.pid > 10)).toBe(true);
    expect(service.holders.size).toBe(0);
  });

  const heldBy = (service: SmallService, pid: number): void => {
    const temporal = `rollgate adapter test ${pid}@${hostname()}`;
    for (const { id } of service.nodes)
      service.holders.set(id, { cluster: 'small', temporal, runId: 'adapter-test-1', since: 'noon' });
  };

  it('what one that was killed has left broken is put back by the next one that may touch nodes', async () => {
    const service = new SmallService();
    // More than any kernel gives out.
    heldBy(service, 2 ** 30);
    service.node('b').state = 'frozen';
    service.node('c').state = 'dead';
    await expect(run(service, { breakNodes: false })).rejects.toMatchObject({ code: 'DATA_HELD' });
    expect(service.nodes.map((n) => n.state)).toEqual(['running', 'frozen', 'dead']);
    expect(ended(await run(service), 'holds')).toEqual([...calm, ...breaking]);
  });

  it('two at once would break two nodes: the second is refused', async () => {
    const service = new SmallService();
    heldBy(service, process.pid);
    await expect(run(service)).rejects.toMatchObject({ code: 'DATA_HELD' });
    expect(service.holders.size).toBe(3);
  });

  it('a primary that is another one afterwards is told, and fails nothing', async () => {
    const tried = await run(new SmallService());
    expect(tried.at(-1)).toMatchObject({
      kind: 'not-put-back',
      seen: expect.stringMatching(/primary.* a to b$/) as string,
    });
  });

  it('what cannot be put back is told', async () => {
    const tried = await run(new SmallService({ doesNotStart: 'c' }));
    expect(tried.find((t) => t.name === 'as-before')).toMatchObject({
      kind: 'fails',
      seen: expect.stringContaining('c does not start') as string,
    });
  });
});

it('R-OWN-2: a service that reports no process ID fails until the risk is acknowledged', async () => {
  const service = new SmallService({});
  const observe = service.system.observe.bind(service.system);
  const unproven = { code: 'PROCESS_UNPROVEN', message: 'no pid', remedy: '', acceptAs: 'process-unproven' };
  service.system.observe = async (...input) => ({ ...(await observe(...input)), obstacles: [unproven] });
  expect((await run(service, { breakNodes: false })).find((t) => t.name === 'same-process')).toMatchObject({
    kind: 'fails',
    remedy: /--accept process-unproven/,
  });
  const tried = await run(service, { breakNodes: false, accept: ['process-unproven'] });
  expect(ended(tried, 'fails')).toEqual([]);
  expect(ended(tried, 'not-tried')).toContain('same-process');
});
