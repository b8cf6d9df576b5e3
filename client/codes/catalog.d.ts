import type { codes } from './index.js';

type Entry = (typeof codes)[keyof typeof codes];
type Listed<Risks> = Risks extends readonly (infer Risk)[] ? Risk : Risks;
type WithParameter<Risk> = Risk extends `${infer Family}/NAME` ? `${Family}/${string}` : Risk;

// The compiler does not copy declaration files to `dist`, so this restriction applies only to built-in code.
declare module '../../core/codes.js' {
  interface Catalog {
    readonly code: keyof typeof codes;
    readonly risk: WithParameter<Listed<Extract<Entry, { accept: unknown }>['accept']>>;
  }
}
