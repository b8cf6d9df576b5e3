import type { EffectContext } from '../../core/index.js';
import type { DiscoveredNode, DiscoveredCluster, FindFixedAddress } from '../../core/ports/discovery.js';
import type { Scripts } from '../shell/scripts.js';
import type { SecretResolver } from '../../core/ports/context.js';
import { hostPart } from '../util/address.js';

/** Prompts the operator. `flag` is the option that answers a question, which the error names if there is no terminal. */
export interface Questions {
  readonly isInteractive: boolean;
  /** `fallback` is the answer to an empty line, and the answer without a terminal. */
  text(question: string, flag: string, fallback?: string): Promise<string>;
  secret(question: string, flag: string): Promise<string>;
  confirm(question: string, flag: string): Promise<boolean>;
  tell(message: string): void;
}

export interface SetupOptions {
  readonly to: string;
  readonly name?: string;
  readonly adminUser?: string;
  readonly login?: string;
  readonly sshConfig?: string;
  readonly sudoPasswordFile?: string;
  readonly hostKey?: readonly string[];
  readonly acceptHostKeys?: boolean;
  readonly user?: string;
  readonly passwordFile?: string;
  readonly patroniUser?: string;
  readonly patroniPasswordFile?: string;
  readonly proxyHosts?: string;
  readonly release?: string;
  readonly answer?: Readonly<Record<string, string>>;
  readonly renameReplicas?: boolean;
  readonly writePgpass?: boolean;
  readonly yes?: boolean;
}

export interface SetupContext {
  readonly options: SetupOptions;
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string };
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly questions: Questions;
  readonly ctx: EffectContext;
}

export const answerTo = async (
  { options, questions }: SetupContext,
  key: string,
  question: string,
  fallback?: string,
): Promise<string> => options.answer?.[key] ?? questions.text(question, `--answer ${key}=VALUE`, fallback);

export const splitList = (answer: string): string[] =>
  answer === 'none' ? [] : answer.split(/[\s,]+/).filter(Boolean);

export const maxPasswordPrompts = 3;

export const askAddress = (setup: SetupContext, { id }: DiscoveredNode): Promise<string> =>
  answerTo(setup, `${id}.address`, `Address of ${id} (HOST:PORT)`);

/** Returns the path at which the caller will store a password. */
export type StorePassword = (cluster: DiscoveredCluster, account: string, password: string) => string;

export interface SetupHostAccess {
  /** Has the operator confirm the unknown SSH host keys. */
  trust(names: readonly string[]): Promise<void>;
  connect(name: string): Promise<{ readonly scripts: Scripts }>;
  inspect(node: DiscoveredNode): Promise<{ readonly isUnderPatroni?: boolean }>;
  readonly findFixedAddress: FindFixedAddress;
}

export interface SetupLogin {
  /** Resolves the password reference in the discovered settings. */
  readonly secrets: SecretResolver;
  /** Prompts for the database password if the server requires one. */
  discover(url: URL | string, findOwnAddress?: FindFixedAddress): Promise<DiscoveredCluster>;
}

export const hostNamesOf = ({ nodes }: DiscoveredCluster): string[] =>
  nodes.map(({ address }) => hostPart(address));
