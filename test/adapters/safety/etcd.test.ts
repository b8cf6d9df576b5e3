import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { etcd } from '../../support/safety/etcd.js';
import { inspectRules } from '../../support/safety/inspect.js';
import { replicaOf } from '../../support/safety/kinds.js';
import { addLine } from '../../support/safety/subject.js';

it('compares the quota in use, after the file of a member was corrected', async () => {
  const subject = await etcd();
  onTestFinished(() => subject.destroy());
  const node = replicaOf(subject);
  const revert = await addLine(subject.configFile(node), 'quota-backend-bytes: 104857600');
  await subject.applyFile(node);
  // Modification times are compared in whole seconds.
  await delay(2000).then(revert);
  expect((await inspectRules(subject.cluster)).obstacles).toMatchObject([
    { acceptAs: 'setting/quota-backend-bytes', resolvedByRestart: true },
  ]);
});
