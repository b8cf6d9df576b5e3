import { isDeepStrictEqual } from 'node:util';
import { escapeIdentifier } from 'pg';
import type { Side } from '../../../../../core/index.js';
import { grantStatement, type Membership, orderMemberships, type Role, roleStatements } from '../roles.js';

/* Computes the statements that make the roles of the inactive cluster equal to those of the active one. */

/** The state of a role that both clusters had at the last synchronization. */
export interface KnownRole {
  readonly name: string;
  readonly oids: { readonly source?: number; readonly destination?: number };
  readonly superuser?: boolean;
  readonly login?: boolean;
  readonly hadSamePassword?: boolean;
}

/**
 * Creates or updates a role, but never grants `LOGIN`. Standbys keep a password that is their cluster's own. A
 * role that became a superuser only on the receiver stays one, so that `PG_NEW_SUPERUSERS` reports it.
 */
export function roleChanges(role: Role, existing: Role | undefined, known: KnownRole | undefined): string[] {
  if (!existing) return roleStatements(role, undefined);
  const keepsPassword = (existing.replication || existing.rewind) && known?.hadSamePassword !== true;
  const wanted: Role = {
    ...role,
    oid: existing.oid,
    rewind: existing.rewind,
    login: existing.login && (role.login || known?.login !== true),
    superuser: role.superuser || (existing.superuser && known?.superuser !== true),
    verifier: keepsPassword ? existing.verifier : role.verifier,
  };
  return isDeepStrictEqual(wanted, existing) ? [] : roleStatements(wanted, existing, wanted.login);
}

/** Returns the roles that `sender` has renamed with their new names, in an order in which each name is free. */
export function renamedRoles(
  wanted: readonly Pick<Role, 'name' | 'oid'>[],
  existing: readonly string[],
  known: readonly KnownRole[],
  sender: Side,
): [previous: KnownRole, name: string][] {
  const taken = new Set(existing);
  const byOid = new Map(known.map((role) => [role.oids[sender], role]));
  const pending = new Map<string, KnownRole>();
  for (const { name, oid } of wanted) {
    const previous = byOid.get(oid);
    if (previous && previous.name !== name && taken.has(previous.name)) pending.set(name, previous);
  }
  const renames = [...pending].filter(([name]) => !taken.has(name));
  // Each rename frees a name, for which another role may be waiting.
  for (const [, { name }] of renames) {
    const next = pending.get(name);
    if (next) renames.push([name, next]);
  }
  return renames.map(([name, previous]) => [previous, name]);
}

const keyOf = ({ role, member }: Membership): string => JSON.stringify([role, member]);

/** Combines the options of all grants of each membership, because grantors can differ between versions. */
function optionsByKey(memberships: readonly Membership[], major: number): Map<string, number> {
  const options = new Map<string, number>();
  for (const m of memberships) {
    const bits = Number(m.admin) + (major >= 16 ? 2 * Number(m.inherit) + 4 * Number(m.set) : 0);
    options.set(keyOf(m), (options.get(keyOf(m)) ?? 0) | bits);
  }
  return options;
}

/** Returns a filter for the memberships that differ, as far as a receiver of version `major` can express. */
function differing(wanted: readonly Membership[], existing: readonly Membership[], major: number) {
  const [a, b] = [optionsByKey(wanted, major), optionsByKey(existing, major)];
  return (m: Membership): boolean => a.get(keyOf(m)) !== b.get(keyOf(m));
}

/** These statements can cascade, so read the memberships again before calling {@link membershipGrants}. */
export const membershipRevocations = (
  wanted: readonly Membership[],
  existing: readonly Membership[],
  major: number,
): string[] =>
  existing.filter(differing(wanted, existing, major)).map(({ role, member, grantor }) => {
    const grantedBy = major >= 16 && grantor !== null ? ` GRANTED BY ${escapeIdentifier(grantor)}` : '';
    return `REVOKE ${escapeIdentifier(role)} FROM ${escapeIdentifier(member)}${grantedBy} CASCADE`;
  });

export const membershipGrants = (
  wanted: readonly Membership[],
  existing: readonly Membership[],
  major: number,
): string[] =>
  orderMemberships(wanted)
    .filter(differing(wanted, existing, major))
    .map((m) =>
      major >= 16
        ? grantStatement(m)
        : `GRANT ${escapeIdentifier(m.role)} TO ${escapeIdentifier(m.member)}${m.admin ? ' WITH ADMIN OPTION' : ''}`,
    );
