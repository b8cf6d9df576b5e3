import type { Side } from './migration.js';

/** The state of asynchronous reverse replication. It is `broken` if the target responds but replication cannot resume. */
export interface ReverseStatus {
  readonly kind: 'current' | 'behind' | 'unavailable' | 'broken';
  readonly message: string;
}

/**
 * The result of checking whether the fenced cluster (`side`) has committed anything other than replicated
 * changes. Such writes would never reach the active cluster.
 */
export type FenceAudit = {
  readonly side: Side;
  readonly message: string;
  /** The replication slots on this cluster whose consumers have confirmed every change from before the fence. */
  readonly drainedSlots?: readonly string[];
  /** Set for the source if reverse replication is configured as asynchronous. */
  readonly reverse?: ReverseStatus;
} & (
  | { readonly kind: 'intact' | 'unverified' }
  /** `tables` is empty if the fence was lifted but nothing was written. */
  | { readonly kind: 'bypassed'; readonly tables: readonly string[]; readonly remedy: string }
);

export const reverseKey = (reverse: ReverseStatus | undefined): string | undefined =>
  reverse && (reverse.kind === 'current' ? reverse.message : `reverse-${reverse.kind}`);

/** An unreachable source is left out, because a rollback request is the way to declare it lost. */
export const whyNoRollback = (audit: FenceAudit | undefined): string | undefined =>
  audit?.reverse?.kind === 'broken' && audit.kind !== 'unverified' ? audit.reverse.message : undefined;

export const isKeyOfLag = (key: string): boolean => key.endsWith('reverse-behind');

/** The key omits the message, which can vary between attempts. */
export const auditKey = (audit: FenceAudit | undefined): string =>
  audit
    ? [
        audit.side,
        audit.kind,
        ...(audit.kind === 'bypassed' ? audit.tables : []),
        ...(audit.drainedSlots ?? []),
        ...(audit.reverse ? [reverseKey(audit.reverse)] : []),
      ].join(' ')
    : '';
