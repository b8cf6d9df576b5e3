import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ClusterSpec } from '../../../../core/spec.js';
import { createProgramSystem } from '../../../../adapters/systems/program/system.js';
import { fakeHost } from '../../../support/hosts/overrides.js';

const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
const print = (response: object): string => `echo '${JSON.stringify(response)}'`;

/** Creates a service whose primary `a` advances from entry 7 to `written` with a write. */
function given({ replica = {}, written = 8, stored = 't' }) {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-canary-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const state = { cluster: 'c', version: '1', serving: true, epoch: 2, role: 'primary', applied: 7 };
  const script = `cd ${directory}; case $1/$ROLLGATE_NODE in
    describe/*) ${print({ protocol: 1, system: 'own', verbs: ['observe', 'write', 'read'], lacks: ['replica-reads'] })} ;;
    write/a) touch written; ${print({ acknowledged: true })} ;;
    read/a) ${print({ entries: [['rollgate/canary', stored]] })} ;;
    observe/a) [ -e written ] && ${print({ ...state, applied: written })} || ${print(state)} ;;
    observe/b) ${print({ ...state, role: 'replica', follows: 'a', applied: 8, ...replica })} ;;
    *) ${print({ refused: 'not the leader' })} ;; esac`;
  const cluster = ClusterSpec.parse({
    name: 'own',
    system: 'program',
    settings: { adapter: ['sh', '-c', script, 'sh'], process: 'own', answerWithin: '1m' },
    nodes: ['a', 'b'].map((id, i) => ({ id, address: `127.0.0.1:${i + 1}`, host: { kind: 'installed' } })),
  });
  const secrets = { resolve: () => Promise.resolve(''), redact: (text: string) => text };
  const system = createProgramSystem({ host: fakeHost(() => ({})), secrets });
  return {
    prove: () =>
      system.scratch.prove(cluster, { token: 't', from: 'a', on: ['b'], timeoutMs: 0, pollMs: 1 }, ctx),
    preflight: () => system.rehearse?.(cluster, { nodes: ['a', 'b'], versions: [] }, ctx),
  };
}

describe('R-OWN-1: a service without replica reads', () => {
  it('verifies a canary by the applied position', async () => {
    const { prove, preflight } = given({});
    expect(await preflight()).toEqual([]);
    expect(await prove()).toMatchObject({ seenOn: ['b'], byPosition: true });
  });

  it.each([
    [{ replica: { applied: 7, committed: 8 } }, 'entry 7 of 8'],
    [{ replica: { epoch: 1 } }, 'not replicating'],
    [{ replica: { cluster: 'other' } }, 'not replicating'],
    [{ replica: { follows: undefined } }, 'not replicating'],
    [{ written: 7 }, 'did not advance'],
    [{ stored: 'earlier' }, 'does not return'],
  ])('does not verify a canary with %j', async (service, reason) => {
    const { seenOn, why } = await given(service).prove();
    expect(seenOn).toEqual([]);
    expect(why).toContain(reason);
  });

  it('blocks the plan if a replica reports no position', async () => {
    const { preflight } = given({ replica: { applied: undefined, inSync: true } });
    expect(await preflight()).toMatchObject([{ code: 'CANARY_MISSING', node: 'b' }]);
  });
});
