import type { Side } from './migration.js';

/** Whether a fenced cluster has committed anything other than replicated changes. */
export type FenceAudit = { readonly side: Side; readonly message: string } & (
  | { readonly kind: 'intact' | 'unverified' }
  /** `tables` is empty if the fence was lifted but nothing was written. */
  | { readonly kind: 'bypassed'; readonly tables: readonly string[]; readonly remedy: string }
);

/** Equal for audits with the same findings. It omits the message, which can vary between attempts. */
export const auditKey = (audit: FenceAudit | undefined): string =>
  audit ? [audit.side, audit.kind, ...(audit.kind === 'bypassed' ? audit.tables : [])].join(' ') : '';
