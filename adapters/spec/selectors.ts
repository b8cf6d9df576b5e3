import type { Kind } from '../../core/schemas.js';
import { allKinds, kindNamed } from '../../core/kinds/registry.js';
import { storedKind, kindName } from './former-spellings.js';

/* The command line loads this module at startup, so it must not import Zod. */

export type Requestable = Exclude<Kind, 'Cluster'>;

/** The flag that selects a document of each kind by name. Kinds that share a name in files also share the flag. */
export const selectors = {
  ...Object.fromEntries(allKinds.flatMap(({ name, option }) => (option ? [[name, option]] : []))),
  Pipeline: '--pipeline',
  ReleaseTrain: '--train',
} as Readonly<Record<Requestable, string>>;

export const requestableKinds = Object.keys(selectors) as Requestable[];

/** Returns the kind, and the variants that files spell with its name. */
export const variantsOf = (kind: Requestable): Requestable[] =>
  requestableKinds.filter((other) => other === kind || storedKind(kindName(other)) === kind);

/** The kinds of document that `rollgate start` accepts, without their variants. */
export const startableKinds = requestableKinds.filter(
  (kind) => storedKind(kindName(kind)) === kind && !kindNamed(kind)?.command,
);
