import { listed, type Obstacle } from '../../../../core/index.js';
import { filterFailing, type HostContext, runForLines } from '../clone/host-context.js';
import type { Member } from '../clone/members.js';
import { parseListSetting } from '../server/setting-values.js';
import type { Settings } from '../clone/settings.js';
import { isUserObject } from '../major/definitions/definition.js';
import { databaseOn } from '../scratch/schema-size.js';
import { queryRow, queryValues } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import type { VersionChange } from './detect.js';
import { august2026, hasChange, majorOfRelease, november2026 } from './releases.js';

/* Checks that each installation of the new version has the files and features that the databases need. */

export interface Installation {
  readonly hostCtx: HostContext;
  readonly bin: string;
}

const needsSql = `SELECT
  EXISTS (SELECT FROM pg_attribute, unnest(attoptions) o WHERE o ^@ 'pg_attver=') AS "hasColumnVersions",
  ARRAY(SELECT m[2] || CASE m[1] WHEN 'stopwords' THEN '.stop' WHEN 'afffile' THEN '.affix' WHEN 'synonyms' THEN '.syn'
                         WHEN 'rules' THEN '.rules' ELSE CASE t.tmplname WHEN 'thesaurus' THEN '.ths' ELSE '.dict' END END
          FROM pg_ts_dict d JOIN pg_ts_template t ON t.oid = d.dicttemplate,
               regexp_matches(d.dictinitoption, '(stopwords|dictfile|afffile|synonyms|rules) = ''(\\w+)''', 'g') m
         WHERE ${isUserObject('pg_ts_dict', 'd.oid')}) AS files`;

const listMissing = `share=$("$1/pg_config" --sharedir) || exit; shift
  for file; do [ -r "$share/tsearch_data/$file" ] || echo "$share/tsearch_data/$file"; done`;

export async function installationObstacles(
  sessions: Sessions,
  primary: Member,
  upgrade: Required<VersionChange>,
  installations: readonly Installation[],
): Promise<Obstacle[]> {
  const needs: { hasColumnVersions: boolean; files: string[] }[] = [];
  for (const database of upgrade.databases)
    needs.push(
      await databaseOn(sessions, primary, database).withClient((client) => queryRow(client, needsSql), {
        fresh: true,
      }),
    );
  const files = [...new Set(needs.flatMap((need) => need.files))];
  // Every new column gets the option, including those of the run's own tables. A row copy removes it from the dump.
  const hasOption = hasChange(upgrade.from, november2026) || needs.some((need) => need.hasColumnVersions);
  const needsOption = hasOption && upgrade.method !== 'rows';
  return [
    ...(files.length > 0 ? await dictionaryObstacles(files, upgrade, installations) : []),
    ...(needsOption ? await columnVersionObstacles(upgrade, installations) : []),
  ];
}

async function dictionaryObstacles(
  files: readonly string[],
  { from, to }: VersionChange,
  installations: readonly Installation[],
): Promise<Obstacle[]> {
  const [hosts, paths] = [new Set<string>(), new Set<string>()];
  for (const { hostCtx, bin } of installations)
    for (const path of await runForLines(hostCtx, 'check the text search files', {
      script: listMissing,
      args: [bin, ...files],
    })) {
      hosts.add(hostCtx.id);
      paths.add(path);
    }
  if (hosts.size === 0) return [];
  return [
    {
      code: 'PG_DICTIONARY_FILE',
      message: `text search dictionaries need files that PostgreSQL ${to} lacks: ${listed([...paths])}`,
      remedy: `Copy each file from the tsearch_data directory of PostgreSQL ${from} to these hosts: ${[...hosts].join(', ')}.`,
    },
  ];
}

/**
 * The minor releases of November 2026 store the internal option `pg_attver` in `pg_attribute.attoptions`. The
 * `pg_upgrade` of an earlier release passes `--check`, and then fails on the option. A prerelease has no meaningful
 * minor version, so the binary decides if it is installed.
 */
async function columnVersionObstacles(
  { from, to }: VersionChange,
  [installation]: readonly Installation[],
): Promise<Obstacle[]> {
  const isSupported = installation
    ? (
        await filterFailing(installation.hostCtx, 'grep -q pg_attver "$item"', [
          `${installation.bin}/postgres`,
        ])
      ).length === 0
    : hasChange(to, november2026);
  if (isSupported) return [];
  const major = majorOfRelease(to);
  const minimum = november2026.find((release) => majorOfRelease(release) === major) ?? `${major}.0`;
  return [
    {
      code: 'PG_DESTINATION_OLDER',
      ...(installation && { node: installation.hostCtx.id }),
      message: `PostgreSQL ${to} does not support the column option pg_attver, which the source (${from}) uses`,
      remedy: `Use PostgreSQL ${minimum} or a later minor release on every host. A beta or release candidate is not sufficient.`,
    },
  ];
}

/** Returns the setting with which the release `to` can decode the primary's slots, unless the default suffices. */
export async function outputPluginSettings({ withClient, settings }: Member, to: string): Promise<Settings> {
  if (!hasChange(to, august2026)) return {};
  const defaults = ['pgoutput', 'test_decoding'];
  const configured = settings['output_plugin_libraries'];
  if (configured !== undefined)
    return parseListSetting(configured).every((name) => defaults.includes(name))
      ? {}
      : { output_plugin_libraries: configured };
  const plugins = await withClient((client) =>
    queryValues<string>(
      client,
      'SELECT DISTINCT quote_ident(plugin) FROM pg_replication_slots WHERE plugin <> ALL ($1) ORDER BY 1',
      [defaults],
    ),
  );
  return plugins.length === 0 ? {} : { output_plugin_libraries: [...defaults, ...plugins].join(', ') };
}
