import { createHmac } from 'node:crypto';
import { messageOf, type SecretResolver } from '../core/index.js';
import type { TrainPorts } from '../core/ports/train.js';
import { describeReceiver } from '../core/train/decide/messages.js';
import type { TrainMessage } from '../core/train/state.js';

const requestTimeoutMs = 10_000;

/**
 * Creates the function that posts a release train's notifications to Slack or a webhook. The destination is a
 * URL or a secret reference that resolves to one.
 */
export const createNotify =
  (secrets: SecretResolver): TrainPorts['notify'] =>
  async (to, message, signal) => {
    const target = to.slack ?? to.webhook ?? '';
    const url = /^https?:/.test(target) ? target : (await secrets.resolve(target)).trim();
    const body = JSON.stringify(to.slack === undefined ? message : slackPayload(message));
    const signature =
      to.secret === undefined ? {} : signatureHeaders(await secrets.resolve(to.secret), message.id, body);
    let response: Response;
    try {
      response = await fetch(url, {
        method: 'POST',
        body,
        headers: { 'content-type': 'application/json', ...signature },
        // Following a redirect could turn the POST into a GET, which would succeed without delivering the
        // message.
        redirect: 'manual',
        signal: AbortSignal.any([signal, AbortSignal.timeout(requestTimeoutMs)]),
      });
      await response.body?.cancel();
    } catch (error) {
      const cause = error instanceof Error ? (error.cause ?? error) : error;
      const reason = messageOf(cause).replaceAll(url, '[redacted URL]');
      // Omit the cause, because it can contain the URL, which is a secret.
      throw new Error(`could not reach ${describeReceiver(to)}: ${reason}`);
    }
    if (!response.ok) throw new Error(`${describeReceiver(to)} returned HTTP status ${response.status}`);
  };

/**
 * Builds a Slack message. Escaping prevents markup such as `<!channel>` from taking effect. See
 * https://api.slack.com/reference/surfaces/formatting#escaping.
 */
function slackPayload({ text, commands = [] }: TrainMessage): { text: string; mrkdwn: false } {
  const body = [text, ...commands].join('\n');
  return {
    text: body.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
    mrkdwn: false,
  };
}

/**
 * Returns the signature headers defined by https://www.standardwebhooks.com. A key with the prefix `whsec_`
 * is base64-encoded.
 */
function signatureHeaders(secret: string, id: string, body: string): Record<string, string> {
  const key = secret.startsWith('whsec_') ? Buffer.from(secret.slice('whsec_'.length), 'base64') : secret;
  const timestamp = String(Math.floor(Date.now() / 1000));
  const signature = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` };
}
