/** Parses JSON, or returns undefined if the text is malformed. Callers validate the result with a schema. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
