import { createRollgateClient, loadSpecs, checkTarget } from 'rollgate';

const { cluster, upgrade } = checkTarget(await loadSpecs(['cluster.yaml', 'upgrade.yaml']));
const client = createRollgateClient({ taskQueue: process.env.QUEUE });
const plan = await client.plan(cluster, upgrade);
const run = await client.start({ cluster, upgrade, expectPlan: plan.hash });
const { status, writes } = await run.result(); // status.outcome, writes.lost
console.log(JSON.stringify({ outcome: status.kind === 'ended' && status.outcome, lost: writes?.lost }));
await client.close();
