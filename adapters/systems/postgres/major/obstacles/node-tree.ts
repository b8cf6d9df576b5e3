/** A node, or a list (with an empty `type`), of an expression that PostgreSQL stores as `pg_node_tree`. */
export interface TreeNode {
  readonly type: string;
  readonly items: (TreeNode | string)[];
}

/** Parses text such as `{FUNCEXPR :funcid 870 :args ({VAR …})}` into a list, as `pg_strtok` splits it. */
export function parseNodeTree(text: string): TreeNode {
  const root: TreeNode = { type: '', items: [] };
  const open = [root];
  for (const [token] of text.matchAll(/\{\w*|[()}]|(?:\\.|[^ \n\t(){}\\])+/gs)) {
    if (token === ')' || token === '}') open.pop();
    else if (token === '(' || token.startsWith('{')) {
      const node: TreeNode = { type: token.slice(1), items: [] };
      open.at(-1)?.items.push(node);
      open.push(node);
    } else open.at(-1)?.items.push(token);
  }
  return root;
}

const fieldOf = ({ items }: TreeNode, name: string): TreeNode | string | undefined =>
  items.find((_, index) => items[index - 1] === `:${name}`);

const childrenOf = (node: TreeNode): TreeNode[] => node.items.filter((item) => typeof item !== 'string');

export function textField(node: TreeNode, name: string): string | undefined {
  const value = fieldOf(node, name);
  return typeof value === 'string' ? value : undefined;
}

export function nodesField(node: TreeNode, name: string): TreeNode[] {
  const value = fieldOf(node, name);
  if (typeof value !== 'object') return [];
  return value.type === '' ? childrenOf(value) : [value];
}

export const allNodes = (node: TreeNode): TreeNode[] => [node, ...childrenOf(node).flatMap(allNodes)];
