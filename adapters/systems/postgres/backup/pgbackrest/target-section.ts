import { type NodeSpec, type Pair, RollgateError } from '../../../../../core/index.js';
import { HostConnection } from '../../../../shell/settings.js';
import { endpointOf } from '../../server/conninfo.js';
import { type ConfigFile, optionsOf, parseLines } from './config.js';

export interface SectionRequest extends Pair {
  readonly sourceStanza: string;
  readonly stanza: string;
  /** The configuration of the host that needs the section, and its node unless it is a repository host. */
  readonly files: readonly ConfigFile[];
  readonly node: NodeSpec | undefined;
  /** The configuration of the source's primary. It is the model if a target host lacks the source's section. */
  readonly sourceFiles: readonly ConfigFile[];
  dataDirOf(node: NodeSpec): string;
}

const serverOption = /^(?:pg|db)(\d*)-(path|port|socket-path|user|database|host.*)$/;

const entriesOf = (stanza: string, files: readonly ConfigFile[]) =>
  files
    .flatMap(({ text }) => parseLines(text))
    .filter(({ section, key }) => key !== '' && section.split(':')[0] === stanza);

function sshName({ host }: NodeSpec): string | undefined {
  const machine = HostConnection.safeParse(host['machine']).data;
  return machine?.kind === 'ssh' ? machine.destination.replace(/.*@/, '') : undefined;
}

/** Returns the host's file with the target's section, or `undefined` if the host has one or there is no model. */
export function withTargetSection(request: SectionRequest): ConfigFile | undefined {
  const { sourceStanza, stanza, files, node, sourceFiles } = request;
  const local = files.find((file) => entriesOf(sourceStanza, [file]).length > 0);
  const model = entriesOf(sourceStanza, local || !node ? files : sourceFiles);
  const file = local ?? files[0];
  if (!file || model.length === 0 || entriesOf(stanza, files).length > 0) return undefined;
  const sections = new Map([[stanza, serverLines(request, model)]]);
  // A recovery option, such as primary_conninfo, can refer to the source.
  for (const { section, key, value } of model) {
    if (serverOption.test(key) || key === 'recovery-option') continue;
    const name = stanza + section.slice(sourceStanza.length);
    sections.set(name, [...(sections.get(name) ?? []), `${key}=${value}`]);
  }
  const added = [...sections].map(([name, lines]) => `\n[${name}]\n${lines.join('\n')}\n`).join('');
  const edited = { ...file, text: file.text + Buffer.from(added).toString('latin1') };
  if (node) requireSameRepositories(request, node, edited);
  return edited;
}

function serverLines(request: SectionRequest, model: ReturnType<typeof entriesOf>): string[] {
  const servers = new Map<string, Record<string, string>>();
  for (const { key, value } of model) {
    const [, index = '', option] = serverOption.exec(key) ?? [];
    if (option !== undefined) servers.set(index || '1', { ...servers.get(index || '1'), [option]: value });
  }
  const local = [...servers.values()].find(({ host }) => host === undefined);
  const remote = [...servers.values()].find(({ host }) => host !== undefined);
  const usesSshNames = request.source.nodes.some((node) => sshName(node) === remote?.['host']);
  const others = remote ? request.destination.nodes.filter(({ id }) => id !== request.node?.id) : [];
  return [request.node ?? [], others].flat().flatMap((node, i) => {
    const { host, port } = endpointOf(node);
    const options = {
      ...(node === request.node ? local : { ...remote, host: (usesSshNames ? sshName(node) : host) ?? host }),
      path: request.dataDirOf(node),
      port,
    };
    return Object.entries(options).map(([option, value]) => `pg${i + 1}-${option}=${value}`);
  });
}

/** With the file that the package installs, the backups would silently go to the local disk, without encryption. */
function requireSameRepositories(request: SectionRequest, node: NodeSpec, edited: ConfigFile): void {
  const files = request.files.map((file) => (file.path === edited.path ? edited : file));
  const source = optionsOf({ name: request.sourceStanza, env: {} }, request.sourceFiles);
  const target = optionsOf({ name: request.stanza, env: {} }, files);
  const different = Object.keys(source)
    .filter((name) => /_REPO\d*_(HOST|PATH|TYPE|CIPHER_TYPE)$/.test(name) && source[name] !== target[name])
    .map((name) => name.replace('PGBACKREST_', '').replaceAll('_', '-').toLowerCase());
  if (different.length === 0) return;
  throw new RollgateError(
    'BACKUP_FAILED',
    `pgBackRest on ${node.id} has no section [${request.stanza}], and differs from the source in ${different.join(', ')}`,
    `Install the source's pgBackRest configuration on ${node.id}. To use another repository, add the section with pg1-path=${request.dataDirOf(node)}.`,
  );
}
