import { writeFileSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { ClusterSpec } from '../../../../core/index.js';
import { discoverCluster } from '../../../../adapters/discovery/index.js';
import { draftCluster, type SetupContext, SetupHosts } from '../../../../adapters/discovery/setup/index.js';
import { createAdapters } from '../../../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { newReachableDirectory } from '../../../../lab/artifact-cache.js';
import { createVaultCluster, type VaultCluster } from '../../../../lab/vault/cluster.js';
import { callVault } from '../../../../lab/vault/initialize.js';
import { makeCertificates } from '../../../support/etcd/tls.js';
import { operatorTyping } from '../../../support/setup-context.js';

let directory: string;
let ca: string;
let sample: VaultCluster;

beforeAll(async () => {
  directory = await newReachableDirectory('rollgate-vault-init-');
  const { server: tls } = await makeCertificates(join(directory, 'certificates'));
  ca = tls.ca;
  sample = await createVaultCluster({ tls, versions: ['1.21.4'] });
});
afterAll(async () => {
  await sample.destroy();
  await rm(directory, { recursive: true });
});

const standby = (): string => sample.cluster.nodes[1]?.address ?? '';
const portsOf = ({ nodes }: ClusterSpec) => nodes.map(({ address }) => address.split(':')[1]).sort();

/** The local hosts have no systemd unit or package, so these questions get arbitrary answers. */
async function init(setup: SetupContext) {
  const saved = new Map<string, string>();
  const { questions } = setup;
  const text: typeof questions.text = (question, ...rest) =>
    question.startsWith('Node ')
      ? Promise.resolve(question.includes('installation') ? 'apt:vault' : 'vault')
      : questions.text(question, ...rest);
  const context = { ...setup, options: { ...setup.options, to: '2.0.1' }, questions: { ...questions, text } };
  const url = new URL(`https://${standby()}`);
  const { name, spec } = await draftCluster(context, new SetupHosts(context), url, (_, account, secret) => {
    saved.set(account, secret);
    writeFileSync(join(directory, account), secret);
    return join(directory, account);
  });
  return { cluster: ClusterSpec.parse({ name, ...spec }), saved };
}

async function blockers({ settings }: ClusterSpec): Promise<string[]> {
  const system = createAdapters({ secrets: createSecretResolver({}) }).system('vault');
  const { ctx } = operatorTyping([]);
  const cluster = { ...sample.cluster, settings };
  const scope = { nodes: cluster.nodes.map(({ id }) => id), versions: ['2.0.1'] };
  const found = [
    (await system.observe(cluster, ctx)).obstacles,
    await system.rehearse?.(cluster, scope, ctx),
  ];
  return found.flatMap((obstacles = []) => obstacles.map(({ message }) => message));
}

it('asks for the CA, token and keys, and saves a restricted token instead of the root token', async () => {
  const [first = '', second = ''] = sample.unsealKeys;
  const typed: [string, string][] = [
    ['CA certificate', ca],
    ['Vault token', 'mistyped'],
    ['Vault token', sample.rootToken],
    ['Unsealing', 'save'],
    ...[first, 'mistyped', first, second].map((key): [string, string] => ['Unseal key', key]),
    ['changes in Vault', 'y'],
  ];
  const { cluster, saved } = await init(operatorTyping(typed));
  expect(typed).toEqual([]);
  expect(portsOf(cluster)).toEqual(portsOf(sample.cluster));
  expect([...saved.values()]).toEqual([first, second, expect.not.stringContaining(sample.rootToken)]);
  const access = { ca: await readFile(ca, 'utf8'), token: saved.get('vault-token') ?? '' };
  expect(await callVault(standby(), 'auth/token/lookup-self', access)).toMatchObject({
    data: { policies: ['rollgate-init'], orphan: true },
  });
  expect(await blockers(cluster)).toEqual([]);
});

it('saves no unseal key with --yes, and can be repeated', async () => {
  const setup = { ...operatorTyping([], { yes: true }), tls: { ca }, env: { VAULT_TOKEN: sample.rootToken } };
  for (let i = 0; i < 2; i++) {
    const { cluster, saved } = await init(setup);
    expect([...saved.keys()]).toEqual(['vault-token']);
    expect(cluster.settings).not.toHaveProperty('unsealKeys');
    expect(await blockers(cluster)).toEqual([]);
  }
});

it('skips the verification of certificates with VAULT_SKIP_VERIFY, as the vault command does', async () => {
  const setup = { ...operatorTyping([], { yes: true }), env: { VAULT_TOKEN: sample.rootToken } };
  vi.stubEnv('VAULT_SKIP_VERIFY', '1');
  onTestFinished(() => void vi.unstubAllEnvs());
  const { cluster } = await init(setup);
  expect(cluster.settings['tls']).toEqual({ rejectUnauthorized: false });
  expect(await blockers(cluster)).toEqual([]);
});

it('refers to the files of a restricted token and of the keys, and finds its KV engine', async () => {
  const { token, unsealKeys } = sample.cluster.settings as { token: string; unsealKeys: string[] };
  // This token cannot read `api_addr`, and the sample's ports follow no convention.
  const { data } = await sample.call<{ data: { nodes: { api_address: string; cluster_address: string }[] } }>(
    'vault-0',
    'sys/ha-status',
  );
  const addresses = data.nodes.map(({ api_address: api, cluster_address: raft }): [string, string] => [
    `127.0.0.1:${Number(new URL(raft).port) - 1}.address`,
    new URL(api).host,
  ]);
  const answer = { ...Object.fromEntries(addresses), 'vault.unseal': unsealKeys.join() };
  const options = { passwordFile: token.replace('file:', ''), answer };
  const { cluster, saved } = await init({ ...operatorTyping([], options), tls: { ca } });
  expect(saved.size).toBe(0);
  expect(cluster.settings).toEqual({ token, unsealKeys, tls: { ca }, kv: { mount: 'secret' } });
  expect(portsOf(cluster)).toEqual(portsOf(sample.cluster));
  expect(await blockers(cluster)).toEqual([]);
});

it('discover names the missing token', async () => {
  await expect(
    discoverCluster({
      url: new URL(`https://${standby()}`),
      tls: { ca },
      signal: AbortSignal.timeout(60_000),
    }),
  ).rejects.toMatchObject({
    code: 'SECRET_UNRESOLVED',
    remedy: expect.stringContaining('VAULT_TOKEN') as string,
  });
});
