import { type Dispatcher, EnvHttpProxyAgent, fetch, type Response } from 'undici';
import type { Credentials } from '../../core/hooks/spec.js';
import { messageOf, type SecretResolver } from '../../core/index.js';
import { clipText } from '../../core/train/text.js';
import { timeoutSignal } from '../../adapters/util/timeout-signal.js';

const defaultTimeoutMs = 10_000;
const maxBodyBytes = 2 ** 20;
const maxRetryAfterMs = 3_600_000;

interface HttpRequest extends Credentials {
  /** A URL, or a secret reference to one. */
  readonly url: string;
  /** Set if the path and query contain no token, so that an error can repeat their parts. */
  readonly hasPublicUrl?: boolean;
  /** The body of a POST request. Without it, the method is GET. */
  readonly json?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Off by default, because a redirect to a login page would look like success. */
  readonly followsRedirects?: boolean;
  readonly timeoutMs?: number;
}

interface HttpResponse {
  readonly ok: boolean;
  /** The body, which is truncated if it is very large. It can contain secrets. */
  readonly body: string;
  /** The status and, for an error, the start of the body without secrets. */
  readonly summary: string;
  /** Whether the status means that the same request would fail again. */
  readonly isPermanent: boolean;
  readonly retryAfterMs?: number;
}

/** Sends one request. Throws an error without secrets if there is no complete response. */
export async function sendRequest(
  request: HttpRequest,
  secrets: SecretResolver,
  signal: AbortSignal,
): Promise<HttpResponse> {
  const { json, timeoutMs = defaultTimeoutMs } = request;
  const isSecretUrl = /^(env|file):/.test(request.url);
  const url = isSecretUrl ? (await secrets.resolve(request.url)).trim() : request.url;
  const authorization = await authorizationOf(request, secrets);
  const hidden = [
    ...sensitiveParts(url, isSecretUrl, request.hasPublicUrl),
    ...(authorization?.split(' ').slice(1) ?? []),
  ].filter(Boolean);
  const sanitize = (text: string): string =>
    clipText(hidden.reduce((rest, part) => rest.replaceAll(part, '[secret]'), secrets.redact(text)));
  let dispatcher: Dispatcher | undefined;
  try {
    // The request's signal is the only time limit.
    dispatcher = new EnvHttpProxyAgent({ headersTimeout: 0, bodyTimeout: 0, allowH2: false });
    const response = await fetch(url, {
      dispatcher,
      method: json === undefined ? 'GET' : 'POST',
      body: json,
      headers: {
        ...(json !== undefined && { 'content-type': 'application/json' }),
        ...(authorization !== undefined && { authorization }),
        ...request.headers,
      },
      redirect: request.followsRedirects === true ? 'follow' : 'manual',
      signal: timeoutSignal(timeoutMs, signal),
    });
    const { ok, status, headers } = response;
    const body = await readBody(response);
    const reason = ok ? '' : sanitize(body);
    return {
      ok,
      body,
      summary: `HTTP status ${status}${reason === '' ? '' : `: ${reason}`}`,
      // Request Timeout, Too Early and Too Many Requests are the client errors that a retry can resolve.
      isPermanent: !ok && status < 500 && ![408, 425, 429].includes(status),
      retryAfterMs: ok ? undefined : parseRetryAfter(headers.get('retry-after') ?? ''),
    };
  } catch (error) {
    // Omit the cause, because it can contain the URL.
    throw new Error(sanitize(rootMessage(error)));
  } finally {
    await dispatcher?.destroy();
  }
}

async function authorizationOf(
  { token, basicAuth }: Credentials,
  secrets: SecretResolver,
): Promise<string | undefined> {
  if (token !== undefined) return `Bearer ${await secrets.resolve(token)}`;
  if (!basicAuth) return undefined;
  const pair = `${basicAuth.username}:${await secrets.resolve(basicAuth.password)}`;
  return `Basic ${Buffer.from(pair).toString('base64')}`;
}

/** Error pages often repeat parts of the URL. Short parts are left visible, because they match ordinary text. */
function sensitiveParts(url: string, isSecret: boolean, isPublic = false): string[] {
  if (!URL.canParse(url)) return [url];
  const { hostname, pathname, search, searchParams } = new URL(url);
  const encodedValues = search.split(/[?&]/).map((parameter) => parameter.replace(/^[^=]*=(?=[^=])/, ''));
  const tokens = isPublic ? [] : [...pathname.split('/'), ...encodedValues, ...searchParams.values()];
  const pieces = isSecret ? [hostname, ...tokens] : tokens;
  return [url, pathname, search, ...pieces].filter((part) => part.length >= 6);
}

/** `fetch` wraps the reason for a network error in generic errors, with one entry per IP address. */
function rootMessage(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(rootMessage).join('; ');
  return (
    (error instanceof Error && error.cause !== undefined && rootMessage(error.cause)) || messageOf(error)
  );
}

async function readBody({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes >= maxBodyBytes) break;
  }
  return Buffer.concat(chunks).toString();
}

/** The header contains either a number of seconds or a date (RFC 9110, section 10.2.3). */
function parseRetryAfter(header: string): number | undefined {
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return ms > 0 ? Math.min(ms, maxRetryAfterMs) : undefined;
}
