import { allNodes, nodesField, parseNodeTree, textField, type TreeNode } from './node-tree.js';

/*
 * PostgreSQL simplifies a table's stored expressions when it creates the table or plans a query on it, with
 * the privileges of that session. It calls every immutable function whose arguments reduce to constants, and
 * replaces simple SQL functions with their bodies (`eval_const_expressions` in clauses.c). This module
 * decides whether that can run an untrusted function. A call is safe only if one of its arguments provably
 * remains a reference to the row, so an expression of an unknown form counts as constant.
 */

/** A function that is not built in. */
export interface Routine {
  readonly oid: string;
  readonly name: string;
  readonly signature: string;
  /** Whether a non-superuser owns the function. */
  readonly isUntrusted: boolean;
  readonly isImmutable: boolean;
  readonly isInlinable: boolean;
  /** Whether the body could reach an untrusted function through a cast, an operator or a domain. */
  readonly mayCallImplicitly: boolean;
  readonly argumentCount: number;
  /** The parameter names that need no quotes, and therefore cannot be keywords such as TRUE. */
  readonly parameters: readonly string[];
  /** The body of an inlinable function, unless it is stored as `bodyTree`. */
  readonly bodyText: string;
  readonly bodyTree: string;
  readonly defaultsTree: string;
}

interface Scope {
  readonly routines: ReadonlyMap<string, Routine>;
  /** The enclosing calls, which stop the analysis of recursive functions. */
  readonly callers: readonly Routine[];
  /** Whether every parameter of the enclosing function depends on the row. */
  readonly hasRowParameters: boolean;
}

/** `routines` is keyed by OID. */
export const foldedRoutines = (tree: string, routines: Scope['routines']): Routine[] =>
  foldedInTree(tree, { routines, callers: [], hasRowParameters: false });

const routineOf = (node: TreeNode, { routines }: Scope): Routine | undefined =>
  routines.get(textField(node, 'funcid') ?? textField(node, 'opfuncid') ?? '');

const foldedInTree = (tree: string, scope: Scope): Routine[] =>
  allNodes(parseNodeTree(tree)).flatMap((node) => {
    const routine = routineOf(node, scope);
    if (routine?.isUntrusted !== true) return [];
    const rowArguments = nodesField(node, 'args').filter((argument) => dependsOnRow(argument, scope));
    return foldedInCall(routine, rowArguments.length, scope);
  });

function foldedInCall(routine: Routine, rowArguments: number, outer: Scope): Routine[] {
  if ((routine.isImmutable && rowArguments === 0) || outer.callers.includes(routine)) return [routine];
  const scope = {
    routines: outer.routines,
    callers: [...outer.callers, routine],
    hasRowParameters: rowArguments === routine.argumentCount,
  };
  const inDefaults = foldedInTree(routine.defaultsTree, scope);
  if (!routine.isInlinable) return inDefaults;
  // Unicode escapes could conceal a name.
  if (routine.mayCallImplicitly || /u&"/i.test(routine.bodyText)) return [routine];
  return [...inDefaults, ...foldedInTree(routine.bodyTree, scope), ...foldedInText(routine, scope)];
}

/**
 * Finds the calls in a body without parsing it. No user schema is in the `search_path`, so the name of a
 * user's function must follow a dot, possibly after a comment. Every such occurrence counts as a call, even
 * in a string. The call depends on the row only if its first argument is a parameter.
 */
function foldedInText({ bodyText, parameters }: Routine, scope: Scope): Routine[] {
  const parameter = [String.raw`\$\d+`, ...parameters].join('|');
  return [...scope.routines.values()]
    .filter((callee) => callee.isUntrusted)
    .flatMap((callee) => {
      const name = callee.name.replaceAll('"', '""').replaceAll(/\W/g, '\\$&');
      // The server truncates identifiers to 63 bytes, so a long name also matches longer words.
      const end = Buffer.byteLength(callee.name) < 60 ? String.raw`(?!\w)` : '';
      const call = String.raw`[./\n\r](?=\s*"?${name}${end}("?\s*\(\s*(?:${parameter})\s*[,)])?)`;
      return [...bodyText.matchAll(new RegExp(call, 'gi'))].flatMap(([, first]) =>
        foldedInCall(callee, first !== undefined && scope.hasRowParameters ? 1 : 0, scope),
      );
    });
}

/** These nodes reduce to a constant only if their `arg` does. */
const wrappers = new Set([
  'ARRAYCOERCEEXPR',
  'COERCETODOMAIN',
  'COERCEVIAIO',
  'COLLATEEXPR',
  'FIELDSELECT',
  'NAMEDARGEXPR',
  'RELABELTYPE',
]);

function dependsOnRow(node: TreeNode, scope: Scope): boolean {
  const depends = (child: TreeNode): boolean => dependsOnRow(child, scope);
  const args = nodesField(node, 'args');
  switch (node.type) {
    case 'VAR':
    case 'COERCETODOMAINVALUE':
      return true;
    case 'PARAM':
      return scope.hasRowParameters;
    case 'SUBSCRIPTINGREF':
      return nodesField(node, 'refexpr').some(depends);
    case 'ARRAY':
    case 'ARRAYEXPR':
      return nodesField(node, 'elements').some(depends);
    case 'COALESCE':
    case 'COALESCEEXPR':
      return args.slice(0, 1).some(depends);
    case 'FUNCEXPR':
    case 'OPEXPR': {
      // An inlined body can ignore its arguments. A null argument or default reduces a strict call to NULL.
      const routine = routineOf(node, scope);
      if (routine && (routine.isInlinable || routine.argumentCount !== args.length)) return false;
      const variable = args.filter((argument) => !isNonNullConstant(argument));
      return variable.length > 0 && variable.every(depends);
    }
    default:
      return wrappers.has(node.type) && nodesField(node, 'arg').some(depends);
  }
}

const isNonNullConstant = (node: TreeNode): boolean =>
  node.type === 'RELABELTYPE'
    ? nodesField(node, 'arg').some(isNonNullConstant)
    : node.type === 'CONST' && textField(node, 'constisnull') === 'false';
