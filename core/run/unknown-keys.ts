import { listed } from '../format.js';
import { clipText } from '../train/text.js';

/**
 * An omitted key has a default, such as "the step that is waiting". An unknown key may be a misspelling of
 * such a key, so a payload that contains one must specify every key in `narrowing`. The caller checks their
 * values.
 * @param data The payload as received. A missing or empty payload is not ambiguous.
 * @param narrowing The keys that restrict what this request applies to.
 */
export function whyAmbiguous(
  data: unknown,
  isKnown: (key: string, value: unknown) => boolean,
  narrowing: readonly string[] = [],
): string | undefined {
  if (data === undefined || data === null || data === '' || narrowing.length === 0) return undefined;
  if (typeof data !== 'object' || Array.isArray(data)) {
    return `the request payload must be a JSON object that specifies ${narrowing.join(' and ')}`;
  }
  const entries = Object.entries(data);
  const unknown = entries.filter(([key, value]) => !isKnown(key, value)).map(([key]) => clipText(key, 40));
  const missing = narrowing.filter((name) => !entries.some(([k, v]) => k === name && typeof v === 'string'));
  if (unknown.length === 0 || missing.length === 0) return undefined;
  return `the request payload has unknown or invalid keys (${listed(unknown)}) and does not specify ${missing.join(' or ')}; correct the keys and resend the request`;
}
