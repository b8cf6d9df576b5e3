/** Removes the path, query and fragment of a URL, any of which can contain a token. Other text is unchanged. */
export const urlOrigin = (url: string): string => url.replace(/^(https?:[/\\]*[^/\\?#]+).*/is, '$1');

function hideToken(url: unknown): unknown {
  return typeof url === 'string' && urlOrigin(url) !== url ? `${urlOrigin(url)}/[secret]` : url;
}

/** A replacer for `JSON.stringify` that hides the tokens in the URLs of webhooks and HTTP checks. */
export function hideUrlTokens(key: string, value: unknown): unknown {
  if (key === 'webhook' || key === 'receiver') return hideToken(value);
  const isHttpCheck = key === 'http' && typeof value === 'object' && value !== null && 'url' in value;
  return isHttpCheck ? { ...value, url: hideToken(value.url) } : value;
}
