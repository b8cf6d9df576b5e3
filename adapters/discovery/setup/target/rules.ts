import {
  loadRules,
  type MissingRules,
  type SourceNodes,
  withPatroniRules,
  withRules,
} from '../../../systems/postgres/target/index.js';
import { hostPart } from '../../../util/address.js';
import { editText, readFiles, writeFiles } from './files.js';
import type { AdminHost, HostChanges } from './run.js';
import type { PatroniSetup } from './template.js';

/** A file is read again when it is edited, because the operator may have changed it during the prompt. */
export const ruleChanges = (
  connect: (name: string) => Promise<AdminHost>,
  source: SourceNodes,
  rules: readonly MissingRules[],
  patroni: ReadonlyMap<string, PatroniSetup>,
): Promise<HostChanges[]> =>
  Promise.all(
    rules.map(async (missing) => {
      const { node, lines, place } = missing;
      const host = await connect(hostPart(node.spec.address));
      const path = {
        file: node.settings['hba_file'],
        'patroni-file': patroni.get(node.node)?.hbaFile,
        dcs: undefined,
      }[place];
      const edit = (text: string): string =>
        place === 'file' ? withRules(text, lines) : withPatroniRules(path ?? '', text, lines);
      return {
        host: host.name,
        texts: [
          `add these pg_hba.conf entries to ${path === undefined ? "Patroni's dynamic configuration" : `${path}, keep the current file as FILE.rollgate-TIME,`} and reload, which also applies other pending edits:\n${lines.map((line) => `  ${line}`).join('\n')}`,
        ],
        async apply() {
          const files = await readFiles(host, path === undefined ? [] : [path]);
          await writeFiles(
            host,
            files.map((file) => editText(file, edit)),
          );
          await loadRules(source, missing, host.ctx);
        },
      };
    }),
  );
