import type { Side } from './migration.js';

/**
 * The result of checking whether the fenced (inactive) cluster of a major upgrade has committed anything
 * other than replicated changes. The fence locks clients out, because their writes would never reach the
 * active cluster. It is `intact`, was `bypassed`, or could not be checked (`unverified`). `side` is the
 * audited cluster.
 */
export type FenceAudit = {
  readonly side: Side;
  readonly message: string;
  /** The replication slots on this cluster whose consumers have confirmed every change from before the fence. */
  readonly drainedSlots?: readonly string[];
} & (
  | { readonly kind: 'intact' | 'unverified' }
  /** `tables` is empty if the fence was lifted but nothing was written. */
  | { readonly kind: 'bypassed'; readonly tables: readonly string[]; readonly remedy: string }
);

/**
 * Returns a key that is equal for audits with the same findings. It omits the message, which can vary between
 * attempts.
 */
export const auditKey = (audit: FenceAudit | undefined): string =>
  audit
    ? [
        audit.side,
        audit.kind,
        ...(audit.kind === 'bypassed' ? audit.tables : []),
        ...(audit.drainedSlots ?? []),
      ].join(' ')
    : '';
