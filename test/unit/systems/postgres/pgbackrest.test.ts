import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { createScripts } from '../../../../adapters/shell/scripts.js';
import { dedicatedHost } from '../../../../adapters/systems/postgres/backup/backup-host.js';
import { parseArchiveCommand } from '../../../../adapters/systems/postgres/backup/pgbackrest/archive-command.js';
import {
  movePaths,
  readConfig,
  writeConfig,
} from '../../../../adapters/systems/postgres/backup/pgbackrest/config.js';
import { locateStanza } from '../../../../adapters/systems/postgres/backup/pgbackrest/stanza.js';
import { withTargetSection } from '../../../../adapters/systems/postgres/backup/pgbackrest/target-section.js';
import { targetArchiving } from '../../../../adapters/systems/postgres/backup/target.js';
import type { ClusterSpec } from '../../../../core/index.js';

it.each([
  ['pgbackrest --stanza=main archive-push %p', {}],
  ['pgbackrest archive-push --stanza main "%p" 2>>/log --ignored', {}],
  [
    "test -e /x || pgbackrest --config='/a b.conf' --stanza=main archive-push %p",
    { PGBACKREST_CONFIG: '/a b.conf' },
  ],
  ['PGBACKREST_STANZA=main pgbackrest --no-archive-async archive-push %p', { PGBACKREST_ARCHIVE_ASYNC: 'n' }],
  [
    'envdir /etc/pgbackrest pgbackrest --stanza=main --archive-async archive-push %p',
    { PGBACKREST_ARCHIVE_ASYNC: 'y' },
  ],
  ['pgbackrest --stanza=main --config $FILE --pg1-path=$PGDATA archive-push %p', {}],
])('parses %s', (command, env) => {
  expect(parseArchiveCommand(command)).toEqual({
    executable: 'pgbackrest',
    env: { PGBACKREST_STANZA: 'main', ...env },
  });
});

it("changes only the stanza's data directory, in the files that pgBackRest loads", async () => {
  const base = mkdtempSync(`${tmpdir()}/rollgate-pgbackrest-`);
  onTestFinished(() => rmSync(base, { recursive: true }));
  mkdirSync(`${base}/conf.d`);
  const text = (path: string) =>
    `# caf\u00e9\n[other]\npg1-path=/pg/14\n[main]\r\npg1-path = ${path}\r\n#pg2-path=/pg/14\npg3-path=/pg/14b\n`;
  const files = ['pgbackrest.conf', 'conf.d/a.conf', 'conf.d/a.conf.old'].map((name) => `${base}/${name}`);
  for (const file of files) writeFileSync(file, text('/pg/14/'), 'latin1');
  writeFileSync(`${base}/postmaster.pid`, `${process.pid}\n`);
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'test' };
  const local = { machine: { kind: 'local' }, user: userInfo().username } as const;
  const host = {
    ...dedicatedHost(createScripts(), local, { ctx, lock: { claim: () => Promise.resolve() } }),
    dataDir: base,
  };
  const editsWith = async (option: string) =>
    movePaths(
      'main',
      await readConfig(await locateStanza(host, `pgbackrest --stanza=main ${option} archive-push %p`, {})),
      new Map([['/pg/14', '/pg/$&']]),
    );

  expect(await editsWith(`--config=${base}/pgbackrest.conf`)).toHaveLength(1);
  for (const file of await editsWith(`--config-path=${base}`)) await writeConfig(host, file);
  const moved = `${text('/pg/$&')}\n`;
  expect(files.map((file) => readFileSync(file, 'latin1'))).toEqual([moved, moved, text('/pg/14/')]);
  expect(await editsWith(`--config-path=${base}`)).toEqual([]);
});

const clusterOf = (name: string, settings = {}) =>
  ({
    name,
    settings: { user: 'postgres', ...settings },
    nodes: [1, 2].map((n) => ({ id: `${name}-${n}`, address: `${name}-${n}:5433`, host: {} })),
  }) as unknown as ClusterSpec;
const pair = {
  source: clusterOf('blue', { backup: { tool: 'pgbackrest' } }),
  destination: clusterOf('green'),
};

it("derives a target's archive command from the source's", () => {
  const command = "/opt/pgbackrest --stanza=main --pg1-path=/pg/14 --repo1-path='/a b%%' archive-push %p";
  expect(targetArchiving(pair, { settings: { archive_command: command } })).toEqual({
    archive_mode: 'on',
    archive_command: "PGBACKREST_REPO1_PATH='/a b%%' /opt/pgbackrest --stanza=green archive-push %p",
  });
});

it("derives a target's section from the source's, unless the host has another repository", () => {
  const global = '[global]\nrepo1-type=s3';
  const model = `${global}\n[main]\npg1-host=blue-2\npg1-host-user=dba\npg2-path=/pg/14\npg2-user=backup
repo1-cipher-pass=x\nrecovery-option=primary_conninfo=host=blue-1\n[main:backup]\ndb-timeout=9`;
  const filesOf = (text: string) => [{ path: '/a.conf', isWritable: true, text }];
  const added = (text: string, index: number) =>
    withTargetSection({
      ...pair,
      sourceStanza: 'main',
      stanza: 'green',
      files: filesOf(text),
      sourceFiles: filesOf(model),
      node: pair.destination.nodes[index],
      dataDirOf: () => '/pg/18',
    })
      ?.text.slice(text.length)
      .replace(/\s+/g, ' ');
  const rest = 'repo1-cipher-pass=x [green:backup] db-timeout=9 ';
  const remote = (n: number) =>
    `pg${n}-host=green-${n} pg${n}-host-user=dba pg${n}-path=/pg/18 pg${n}-port=5433`;
  expect(added(global, 0)).toBe(
    ` [green] pg1-path=/pg/18 pg1-user=backup pg1-port=5433 ${remote(2)} ${rest}`,
  );
  expect(added(model, -1)).toBe(` [green] ${remote(1)} ${remote(2)} ${rest}`);
  expect(added('[green]\npg1-port=1', 0)).toBeUndefined();
  expect(() => added('[global]', 0)).toThrow(expect.objectContaining({ code: 'BACKUP_FAILED' }));
});
