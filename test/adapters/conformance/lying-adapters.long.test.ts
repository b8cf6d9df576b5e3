import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import type { ClusterSpec } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { createShelfCluster, type ShelfCluster } from '../../../lab/shelf/cluster.js';
import { testAdapter } from '../../../worker/conformance/index.js';
import { adapterWith } from '../../support/adapter-with.js';
import { rollgate } from '../../support/client/rollgate.js';

let sample: ShelfCluster;
beforeAll(async () => {
  sample = await createShelfCluster({ version: '2.0.0' });
});
afterAll(() => sample.destroy());

/** Disables the slow storage check, which storage.long.test.ts covers. */
const withoutStorage = `if [ "$verb" = describe ]; then honest "$@" | sed '/"storage":/d'; exit; fi`;
const adapterThat = (lines: string): Promise<ClusterSpec> =>
  adapterWith(sample, `${withoutStorage}\n${lines}`);

/** Runs the conformance checks and returns the observations of the failed or blocked ones, by name. */
async function failing(cluster: ClusterSpec): Promise<Record<string, string>> {
  const { signal } = new AbortController();
  const tried = await testAdapter({
    cluster,
    breakNodes: true,
    signal,
    onTried: () => undefined,
    announce: () => undefined,
  });
  return Object.fromEntries(
    tried.filter((t) => t.kind === 'fails' || t.kind === 'blocked').map((t) => [t.name, t.seen]),
  );
}

test('R-OWN-2: the command exits with 0 if all checks pass and with 1 otherwise', async () => {
  const file = join(sample.directory, 'cluster.yaml');
  const honest = await rollgate(['adapter', 'test', '-f', file]);
  expect(honest, honest.stdout).toMatchObject({ code: 0, stderr: '9 ok, 1 not supported, 9 skipped\n' });

  // This adapter reports the PID of another process.
  const { settings } = await adapterThat(
    `if [ "$verb" = observe ]; then honest "$@" | sed 's/"pid": [0-9]*/"pid": 1/'; exit; fi`,
  );
  const document = parse(await readFile(file, 'utf8')) as { spec: object };
  const lying = join(sample.directory, 'lying.yaml');
  await writeFile(lying, stringify({ ...document, spec: { ...document.spec, settings } }));
  const told = await rollgate(['adapter', 'test', '-f', lying, '-o', 'json']);
  expect(told.code).toBe(1);
  const { ok, checks } = JSON.parse(told.stdout) as { ok: boolean; checks: { name: string; kind: string }[] };
  expect(ok).toBe(false);
  expect(checks.filter((c) => c.kind === 'fails').map((c) => c.name)).toEqual(['same-process']);
});

const remembering = (when: string): string => `
  if [ "$verb" = observe ]; then
    seen=$(dirname "$0")/seen-$ROLLGATE_NODE
    now=$(timeout 1 "${inCheckout('lab/shelf/adapter.sh')}" "$@") && code=0 || code=$?
    [ $code != 0 ] || echo "$now" >"$seen"
    if ${when}; then cat "$seen"; exit; fi
    echo "$now"; exit $code
  fi`;

test('R-OWN-2: detects an adapter that reports cached status for a dead node', async () => {
  const found = await failing(await adapterThat(remembering('[ $code != 124 ]')));
  expect(found).toEqual({
    'dead-node': expect.stringMatching(/dead.*reachable, role/) as string,
  });
});

test('R-OWN-2: detects an adapter that reports cached status for a frozen node', async () => {
  const found = await failing(await adapterThat(remembering('[ $code = 124 ]')));
  expect(found).toEqual({
    'frozen-node': expect.stringMatching(/frozen.*reachable, role/) as string,
  });
});

test('R-OWN-2: detects an adapter that reads from the wrong node', async () => {
  const cluster = await adapterThat(`[ "$verb" != read ] || export ROLLGATE_STALE=false
    [ "$verb" != read ] || for address in ${sample.cluster.nodes.map((n) => n.address).join(' ')}; do
      answer=$(ROLLGATE_ADDRESS=$address timeout 0.5 "${inCheckout('lab/shelf/adapter.sh')}" "$@") && echo "$answer" && exit
    done`);
  expect(await failing(cluster)).toEqual({
    'frozen-node': expect.stringContaining('returned a new write') as string,
  });
});

test('R-OWN-2: detects an adapter that falsely reports a switchover', async () => {
  const found = await failing(await adapterThat(`if [ "$verb" = transfer ]; then echo '{}'; exit; fi`));
  expect(found).toEqual({ switchover: expect.stringContaining('still the primary') as string });
});

test("R-OWN-2: detects an adapter that takes every node's digest from one node", async () => {
  const cluster = await adapterThat(`if [ "$verb" = compare ]; then
    for address in ${sample.cluster.nodes.map((n) => n.address).join(' ')}; do
      answer=$(ROLLGATE_ADDRESS=$address timeout 0.5 "${inCheckout('lab/shelf/adapter.sh')}" "$@") && echo "$answer" && exit
    done; fi`);
  expect(await failing(cluster)).toEqual({
    'frozen-node': expect.stringContaining('comparison passed') as string,
  });
});

test('R-OWN-2: detects an adapter whose digests and backups ignore new writes', async () => {
  const found = await failing(
    await adapterThat(`case $verb in
      compare) honest "$@" | sed 's/"digest":"[^"]*"/"digest":"same"/'; exit ;;
      backup) answer=$(honest "$@") && echo nothing >"$ROLLGATE_PATH" && echo "$answer"; exit ;;
    esac`),
  );
  expect(found).toMatchObject({
    copies: expect.stringContaining('same did not change') as string,
    backup: expect.stringContaining('identical') as string,
  });
});

test("R-OWN-2: detects an adapter that falsely reports a member's removal", async () => {
  const found = await failing(await adapterThat(`if [ "$verb" = remove ]; then echo '{}'; exit; fi`));
  expect(found).toEqual({
    members: expect.stringContaining('membership change "remove"') as string,
  });
});

/** Returns an adapter with only the basic verbs that declares the given features as missing. */
function lacking(lacks: string[], lines = ''): Promise<ClusterSpec> {
  const verbs = ['observe', 'write', 'read', 'erase'];
  const description = JSON.stringify({ protocol: 1, system: 'shelf', acknowledges: 'quorum', verbs, lacks });
  return adapterWith(sample, `if [ "$verb" = describe ]; then echo '${description}'; exit; fi\n${lines}`);
}

const leaderReads = `if [ "$verb" = read ] && ! honest "$1" observe | grep -q '"primary"'; then echo '{"refused":"not the leader"}'; exit; fi`;

test('R-OWN-2: accepts true declarations of missing features', async () => {
  expect(await failing(await lacking(['leadership-transfer', 'replica-reads'], leaderReads))).toEqual({});
});

test('R-OWN-2: detects a false declaration that replicas serve no reads', async () => {
  expect((await failing(await lacking(['replica-reads'])))['writes']).toContain('a new write was read');
});
