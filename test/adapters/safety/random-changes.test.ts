import { createHash } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { treatmentOf as etcdTreatment } from '../../../adapters/systems/etcd/reviewed-settings.js';
import { treatmentOf as postgresTreatment } from '../../../adapters/systems/postgres/server/reviewed-settings.js';
import { treatmentOf as valkeyTreatment } from '../../../adapters/systems/valkey/facts/reviewed-settings.js';
import { treatmentOf as vaultTreatment } from '../../../adapters/systems/vault/reviewed-settings.js';
import { etcd } from '../../support/safety/etcd.js';
import { inspectRules } from '../../support/safety/inspect.js';
import { postgres } from '../../support/safety/postgres.js';
import { addLine, idsOf } from '../../support/safety/subject.js';
import { valkeyFamily } from '../../support/safety/valkey.js';
import { vault } from '../../support/safety/vault.js';

const seed = process.env['ROLLGATE_SEED'] ?? '1';
const count = Number(process.env['ROLLGATE_CHANGES'] ?? 12);
const random = (text: string): number =>
  createHash('sha256')
    .update(seed + text)
    .digest()
    .readUInt32BE();

it.each([
  ['PostgreSQL', postgres, postgresTreatment],
  ['etcd', etcd, etcdTreatment],
  ['Valkey', valkeyFamily('valkey'), valkeyTreatment],
  ['Vault', vault, vaultTreatment],
])(
  `R-PLAN-2: %s, seed ${seed}: a change on one node blocks the plan, or is on the reviewed list`,
  async (_, create, treatmentOf) => {
    const subject = await create();
    onTestFinished(() => subject.destroy());
    expect(await inspectRules(subject.cluster)).toMatchObject({
      risks: [],
      notes: [],
      safety: { comparesNodes: true },
    });
    const changes = (await subject.changes())
      .filter(({ risk }) => treatmentOf(risk.replace('setting/', '')) === 'block')
      .sort((a, b) => random(a.line) - random(b.line));
    expect(changes.length).toBeGreaterThan(20);
    for (const { risk, line, atRuntime } of changes.slice(0, count)) {
      const node = idsOf(subject)[random(`node ${line}`) % 3] ?? '';
      const change = random(`place ${line}`) % 2 === 0 ? atRuntime : undefined;
      const undo = await (change?.(node) ?? addLine(subject.configFile(node), line));
      const { risks } = await inspectRules(subject.cluster);
      // The server may reject the value.
      expect
        .soft(risks, `${line} on ${node} ${change ? 'at runtime' : 'in its file'}`)
        .toContainEqual(expect.toBeOneOf([risk, 'start-failure']));
      await undo();
      expect((await inspectRules(subject.cluster)).risks, line).toEqual([]);
    }
  },
  1_200_000,
);
