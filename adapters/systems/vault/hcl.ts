/*
 * Reads the attributes of an HCL 1 or JSON document. The available libraries parse HCL 2, and discard or reject the
 * repeated attributes that a plan has to find.
 */

export interface Attribute {
  /** The enclosing blocks, their labels and the attribute's name, as in `['listener', 'tcp', 'address']`. */
  readonly path: readonly string[];
  readonly value: string;
  /** Whether the same block has already assigned this name. */
  readonly isRepeated: boolean;
}

const tokenPattern =
  /#.*|\/\/.*|\/\*[^]*?\*\/|<<-?(\w+)\r?\n[^]*?^\s*\1$|"(?:\\.|[^"\\])*"|[{}[\]=:]|[^\s{}[\]=:,"#]+/gm;

const unquoted = (token: string): string => token.replace(/^"(.*)"$/s, '$1');

/** @throws Error if a block or list is not closed. */
export function parseHcl(text: string): Attribute[] {
  const tokens = (text.match(tokenPattern) ?? []).filter((token) => !/^(#|\/[/*])/.test(token));
  const attributes: Attribute[] = [];
  const stack = (tokens[0] === '{' ? tokens : ['{', ...tokens, '}']).reverse();
  const take = (): string => {
    const token = stack.pop();
    if (token === undefined) throw new Error('a block or list is not closed');
    return token;
  };
  /** Returns the scalars of a value, and records the attributes of the blocks in it. */
  function readValue(first: string, path: readonly string[]): string[] {
    if (first !== '{' && first !== '[') return [unquoted(first)];
    const scalars: string[] = [];
    if (first === '{') readBlock(path);
    else for (let token = take(); token !== ']'; token = take()) scalars.push(...readValue(token, path));
    return scalars;
  }
  function readBlock(parent: readonly string[]): void {
    const assigned = new Set<string>();
    for (let token = take(); token !== '}'; token = take()) {
      const path = [...parent];
      for (; !['=', ':', '{'].includes(token); token = take()) path.push(unquoted(token));
      const scalars = readValue(token === '{' ? token : take(), path);
      const isRepeated = token === '=' && assigned.has(path.join());
      if (token === '=') assigned.add(path.join());
      if (scalars.length > 0 || isRepeated) attributes.push({ path, value: scalars.join(), isRepeated });
    }
  }
  readValue(take(), []);
  return attributes;
}
