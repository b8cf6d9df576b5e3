/** What a text says, or `undefined` where it is no JSON: for a schema to judge. */
export function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
