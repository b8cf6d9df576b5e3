import { listed } from '../format.js';
import { clipped } from '../train/words.js';

/**
 * Why the data of a signal or update is too ambiguous to act on, or `undefined`.
 *
 * An absent key has a default, such as "the step that is waiting". An unknown key may be a misspelling of such a key,
 * so data that contains one must name every key in `narrowing`. The caller checks their values.
 *
 * @param data as received; absent or empty data is not ambiguous
 * @param narrowing the keys that restrict what this request applies to
 */
export function ambiguityOf(
  data: unknown,
  isKnown: (key: string, value: unknown) => boolean,
  narrowing: readonly string[] = [],
): string | undefined {
  if (data === undefined || data === null || data === '' || narrowing.length === 0) return undefined;
  if (typeof data !== 'object' || Array.isArray(data)) {
    return `the request payload must be a JSON object that specifies ${narrowing.join(' and ')}`;
  }
  const entries = Object.entries(data);
  const unknown = entries.filter(([key, value]) => !isKnown(key, value)).map(([key]) => clipped(key, 40));
  const missing = narrowing.filter((name) => !entries.some(([k, v]) => k === name && typeof v === 'string'));
  if (unknown.length === 0 || missing.length === 0) return undefined;
  return `the request payload has unknown or invalid keys (${listed(unknown)}) and does not specify ${missing.join(' or ')}; correct the keys and resend the request`;
}
