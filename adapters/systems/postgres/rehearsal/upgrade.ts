import { mergeResults } from '../../../../core/kinds/rehearsal/results.js';
import type { Finding, Results } from '../../../../core/ports/findings.js';
import { queryPrimary } from '../clone/members.js';
import { supervisorMs } from '../in-place/checks/trial.js';
import { blockingRebuilds, findStaleIndexes, invalidationVariables } from '../in-place/indexes.js';
import { scriptInputs } from '../in-place/prepare.js';
import { analyzeBusyTables, findBusyTables } from '../in-place/busy-tables.js';
import { executeAll } from '../in-place/execute-all.js';
import { analyzeTables, extensions } from '../in-place/refresh.js';
import { type BusyTables, scriptNamed } from '../in-place/state.js';
import { type Copy, runCopyJob, scriptOf, timingsIn } from './copy-host.js';
import { databasesOf, onCopy, startServers } from './copy-sessions.js';
import { realPath } from '../clone/host-context.js';
import { checkChanges } from '../compatibility/detect.js';
import { shellVariables } from '../../../shell/invocation.js';
import { taggedValues } from '../../../shell/output.js';
import { listed } from '../../../../core/format.js';

const conversionFailed = 76;

/** Allowances for the parts of a cutover that a single copy lacks. `npm run bench -- rehearsal` compares the total with real upgrades. */
const allowanceMs = { coordination: 500, replicas: 300 };

export async function upgradeCopy(copy: Copy): Promise<Results> {
  const { deps, cluster, rehearsal, hostCtx, versions, bins, mode, convertsReplicas } = copy;
  const primary = await queryPrimary(deps.sessions, cluster);
  const [root, inputs, { indexes }, busyTables, changes] = await Promise.all([
    realPath(hostCtx, hostCtx.dataDir),
    scriptInputs(primary, versions.to, mode, [hostCtx]),
    findStaleIndexes(deps.sessions, primary, versions),
    findBusyTables(deps.sessions, [primary], versions.to),
    checkChanges(deps.sessions, primary, { method: 'in-place', ...versions }),
  ]);
  const known = {
    findings: changes.obstacles.map(({ code, cause = code, message, remedy }): Finding => ({
      kind: 'release-change',
      subject: cause,
      summary: message,
      fix: remedy,
    })),
    notes: changes.notes,
  };
  const env = {
    ...inputs.env,
    ...Object.fromEntries(
      ['reserve', 'prepare', 'fence', 'upgrade'].map((name) => [name.toUpperCase(), scriptNamed(name)]),
    ),
    RECORD: '{}',
    VARIABLES: shellVariables({
      ...inputs.variables,
      ...(indexes && invalidationVariables(indexes)),
      role: 'primary',
      archives_wal: 'false',
      old_bin: bins.old,
      new_bin: bins.new,
      old_data: `${root}/data`,
      staged_data: `${root}/staged`,
    }),
  };
  const args = [mode, copy.hasControl, convertsReplicas, rehearsal.jobs ?? ''].map(String);
  const { code, stdout, stderr } = await runCopyJob(
    copy,
    'upgrade the copy',
    { script: scriptOf('upgrade'), args, env },
    conversionFailed,
  );
  if (code === conversionFailed) {
    const fix =
      'If a library or disk space is missing, fix the host of the copy. Otherwise, fix the reported cause on the cluster.';
    const summary = `could not convert the copy to version ${versions.to} and start it`;
    return mergeResults(
      {
        findings: [
          {
            kind: 'upgrade-failed',
            subject: 'pg_upgrade',
            summary,
            fix,
            evidence: { message: stderr.trim() },
          },
        ],
      },
      known,
    );
  }

  const rebuilt =
    indexes && (await runPass(copy, 'Outage: rebuild indexes', blockingRebuilds(indexes), 'corruption'));
  const outage = mergeResults(
    {
      timings: timingsIn(stdout, {
        stop: 'Outage: shutdown',
        conversion: `Outage: pg_upgrade in ${mode} mode`,
        start: 'Outage: startup',
      }),
    },
    rebuilt ?? {},
    busyTables ? await analyze(copy, busyTables) : {},
  );
  // The replicas receive the catalogs and transfer their own files after the primary.
  const replicasMs =
    allowanceMs.replicas + (mode === 'copy' ? 0.75 : 0.1) * Number(taggedValues(stdout, 'conversion')[0]);
  const removed = taggedValues(stdout, 'removed');
  return mergeResults(
    known,
    { timings: timingsIn(stdout, { control: 'Second copy for the comparison', prepare: 'initdb' }) },
    outage,
    {
      notes:
        removed.length > 0
          ? [`PostgreSQL ${versions.to} does not recognize these settings: ${listed(removed)}`]
          : [],
      outage: {
        measuredMs: outage.timings.reduce((sum, { ms }) => sum + ms, 0),
        estimatedMs: Math.round(
          allowanceMs.coordination + supervisorMs(cluster) + (convertsReplicas ? replicasMs : 0),
        ),
      },
    },
  );
}

async function analyze(copy: Copy, tables: BusyTables): Promise<Partial<Results>> {
  const started = performance.now();
  const limits = { limitMs: Infinity, jobs: copy.rehearsal.jobs };
  await analyzeBusyTables(tables, limits, (database) => (body) => onCopy(copy, ['new', database], body));
  return {
    timings: [{ name: 'Outage: analyze the busiest tables', ms: Math.round(performance.now() - started) }],
  };
}

export async function refreshCopy(copy: Copy): Promise<Results> {
  await startServers(copy);
  return mergeResults(
    await runPass(copy, 'Update extensions', extensions.query, 'extension', extensions.wrap),
    await runPass(copy, 'Update statistics', analyzeTables, 'new-error'),
  );
}

/** Executes the statements that `query` returns in each database. */
async function runPass(
  copy: Copy,
  name: string,
  query: string,
  kind: Finding['kind'],
  wrap?: (statement: string) => string,
): Promise<Partial<Results>> {
  const started = performance.now();
  const findings: Finding[] = [];
  for (const database of await databasesOf(copy, 'new'))
    for (const [statement, message] of await executeAll(
      (body) => onCopy(copy, ['new', database], body),
      query,
      /* jobs */ 1,
      wrap,
    ))
      findings.push({
        kind,
        subject: statement,
        database,
        summary: 'fails after the upgrade',
        fix:
          kind === 'extension'
            ? 'Remove the objects or privileges that prevent the update, and restore them afterward.'
            : 'Fix the rows or the function that the error names. Functions in indexes must use schema-qualified names.',
        evidence: { message },
      });
  return { findings, timings: [{ name, ms: Math.round(performance.now() - started) }] };
}
