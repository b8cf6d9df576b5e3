import { tmpdir } from 'node:os';
import { expect, it } from 'vitest';
import {
  claimVariables,
  hasForwardedAgent,
  mergeEnvironment,
  whyWaiting,
  withoutChecksums,
} from '../../../worker/embedded/environment.js';
import { needsOf } from '../../../worker/embedded/needs.js';
import type { Claim, Environment } from '../../../worker/embedded/state.js';
import { brotliCompressSync } from 'node:zlib';

const claimsOf = (env: Environment): Claim[] => [
  {
    workflowId: 'rollgate/orders',
    setup: { taskQueue: 'rollgate', plugins: [], cwd: '/' },
    variables: claimVariables(Object.keys(env), env),
  },
];

it('replaces the environment of idle workers', () => {
  expect(mergeEnvironment({ A: '1', B: '1' }, { A: '2' }, [])).toEqual({ A: '2' });
});

it('adds the secrets of a later command without changing those of a run', () => {
  const offered = { A: '2', B: '2', C: '2', PATH: '2', PGOPTIONS: '2' };
  const merged = mergeEnvironment({ A: '1', B: '1', PATH: '1' }, offered, claimsOf({ A: '1' }), ['A', 'B']);
  expect(merged).toEqual({ A: '1', B: '2', C: '2', PATH: '1' });
});

it('keeps PGPASSWORD unset for a run that uses ~/.pgpass', () => {
  expect(mergeEnvironment(undefined, { PGPASSWORD: 'x' }, claimsOf({ PGPASSWORD: undefined }))).toEqual({});
});

it('waits after a reboot for the same secret, or for any value after a forced stop', () => {
  const codes = (claims: Claim[]) =>
    [undefined, '2', '1'].map((A) => whyWaiting(mergeEnvironment(undefined, { A }, claims), claims)?.code);
  expect(codes(claimsOf({ A: '1' }))).toEqual(['SECRET_UNRESOLVED', 'SECRET_UNRESOLVED', undefined]);
  expect(codes(claimsOf({ A: '1' }).map(withoutChecksums))).toEqual([
    'SECRET_UNRESOLVED',
    undefined,
    undefined,
  ]);
});

it('prefers a local SSH agent to a forwarded one, and replaces an agent that is gone', () => {
  const forwarded = { SSH_AUTH_SOCK: '/', SSH_CONNECTION: 'client' };
  const local = { SSH_AUTH_SOCK: tmpdir(), SSH_CONNECTION: 'client', SSH_AGENT_PID: '7' };
  const claims = claimsOf({ SSH_AUTH_SOCK: '/' });
  expect([forwarded, local, { SSH_AUTH_SOCK: '/' }].map(hasForwardedAgent)).toEqual([true, false, false]);
  expect(mergeEnvironment(local, forwarded, claims)).toEqual(local);
  expect(mergeEnvironment(forwarded, local, claims)).toEqual(local);
  expect(mergeEnvironment(local, {}, claims)).toEqual(local);
  expect(mergeEnvironment({ SSH_AUTH_SOCK: '/gone' }, forwarded, claims)).toEqual(forwarded);
});

it('finds the variables that the compressed clusters of a release train need', () => {
  const clusters = [
    { system: 'postgres', settings: { token: 'env:A', other: 'env:UNSET' }, machine: { kind: 'ssh' } },
  ];
  const input = { fleet: {}, packs: [brotliCompressSync(JSON.stringify(clusters)).toString('base64')] };
  expect(needsOf('train', [input], { A: '1', B: '1', SSH_AUTH_SOCK: '/' }).variables).toEqual([
    'PGPASSWORD',
    'A',
    'SSH_AUTH_SOCK',
  ]);
});

it('rejects a workflow check before a plan or run starts', () => {
  const upgrade = { checks: [{ name: 'smoke', workflow: { type: 'smoke', taskQueue: 'app' } }] };
  expect(() => needsOf('run', [{ upgrade }], {})).toThrow(expect.objectContaining({ code: 'USAGE' }));
});
