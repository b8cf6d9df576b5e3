import type { ClientBase } from 'pg';
import type { Fact, FactName, NodeFacts } from '../../../../core/ports/safety.js';
import { readSettings, type Setting } from './effective-settings.js';
import { queryValues } from './query.js';
import { isHarmlessText, treatmentOf } from './reviewed-settings.js';
import { readUnloadedEdits } from './unloaded-edits.js';
import { displayValue } from './setting-values.js';

/** The default of a release that introduces this setting rejects the plugins of existing slots. */
const setInUpgrade: readonly FactName[] = ['setting/output_plugin_libraries'];

export async function readFacts(client: ClientBase, isSupervised = false): Promise<NodeFacts> {
  const settings = await readSettings(client, isSupervised);
  const unloaded = await readUnloadedEdits(client);
  const [version = ''] = await queryValues<string>(client, 'SHOW server_version');
  const isEdited = (name: string): boolean => settings[name]?.isPending === true || unloaded.includes(name);
  const facts = Object.fromEntries(
    Object.entries(settings)
      // PostgreSQL 18 applies an entry with the previous name to `ssl_groups`.
      .filter(([name]) => name !== 'ssl_groups' || !settings['ssl_ecdh_curve'])
      .map(([name, setting]) => [`setting/${name}`, asFact(name, setting, isEdited)] as const),
  );
  // Only the settings of extensions and applications have a dot in their name.
  const isUnsupported = (name: FactName): boolean => !name.includes('.') && !(name in facts);
  return { version, facts, isUnsupported, setInUpgrade: setInUpgrade.filter(isUnsupported) };
}

function asFact(name: string, setting: Setting, isEdited: (name: string) => boolean): Fact {
  const { isPublic, isDefault, isHidden } = setting;
  const value = isHidden ? displayValue(name, setting, setting.value) : setting.value;
  const configured = setting.configured ?? undefined;
  // A restart can also change a value by enabling archiving or loading a library.
  const isAffected =
    (name === 'archive_command' && isEdited('archive_mode')) ||
    (name.includes('.') && isEdited('shared_preload_libraries'));
  const cause = isEdited(name) ? 'edit' : isAffected && 'side-effect';
  return {
    value,
    isPublic: isPublic || isHarmlessText.test(name),
    isDefault,
    // Two nodes without an entry are configured alike.
    configured: JSON.stringify(setting.configured),
    treatment: treatmentOf(name),
    // The server may still use an earlier value.
    ...(isHidden && setting.isFileNewer && { next: { value, cause: 'side-effect', isReloadable: true } }),
    ...(cause && {
      next: { value: configured, cause, isReloadable: cause === 'edit' && !setting.isPending },
    }),
  };
}
