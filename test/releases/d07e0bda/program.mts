import { checkRun, createRollgateClient, loadSpecs } from 'rollgate';

const upgrade = checkRun(await loadSpecs(['cluster.yaml', 'upgrade.yaml']), 'RollingUpgrade');
const client = createRollgateClient({ taskQueue: process.env.QUEUE });
const plan = await client.planRun(upgrade);
const run = await client.startRun({ ...upgrade, expectPlan: plan.hash });
const { status, writes } = await run.result();
console.log(JSON.stringify({ outcome: status.kind === 'ended' && status.outcome, lost: writes?.lost }));
await client.close();
