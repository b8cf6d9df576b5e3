import { createHmac } from 'node:crypto';
import { messageOf, type SecretResolver } from '../core/index.js';
import type { TrainPorts } from '../core/ports/train.js';
import { receiverOf } from '../core/train/decide/messages.js';
import type { TrainMessage } from '../core/train/state.js';

const answerMs = 10_000;

export const createNotify =
  (secrets: SecretResolver): TrainPorts['notify'] =>
  async (to, message, signal) => {
    const place = to.slack ?? to.webhook ?? '';
    const url = /^https?:/.test(place) ? place : (await secrets.resolve(place)).trim();
    const body = JSON.stringify(to.slack === undefined ? message : forSlack(message));
    const signature =
      to.secret === undefined ? {} : signed(await secrets.resolve(to.secret), message.id, body);
    let response: Response;
    try {
      response = await fetch(url, {
        method: 'POST',
        body,
        headers: { 'content-type': 'application/json', ...signature },
        // A redirect would turn it into a GET, which looks delivered and is not.
        redirect: 'manual',
        signal: AbortSignal.any([signal, AbortSignal.timeout(answerMs)]),
      });
      await response.body?.cancel();
    } catch (error) {
      const why = messageOf(error instanceof Error ? (error.cause ?? error) : error).replaceAll(
        url,
        '[redacted URL]',
      );
      // Without its cause, which may have the URL: that is a secret.
      throw new Error(`could not reach ${receiverOf(to)}: ${why}`);
    }
    if (!response.ok) throw new Error(`${receiverOf(to)} returned HTTP status ${response.status}`);
  };

/** Slack reads `&`, `<` and `>` as markup, `<!channel>` among it: https://api.slack.com/reference/surfaces/formatting#escaping */
function forSlack({ text, commands = [] }: TrainMessage): { text: string; mrkdwn: false } {
  const whole = [text, ...commands].join('\n');
  return {
    text: whole.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
    mrkdwn: false,
  };
}

/** As https://www.standardwebhooks.com has it, so that its libraries verify it. A key that begins with `whsec_` is base64. */
function signed(secret: string, id: string, body: string): Record<string, string> {
  const key = secret.startsWith('whsec_') ? Buffer.from(secret.slice('whsec_'.length), 'base64') : secret;
  const timestamp = String(Math.floor(Date.now() / 1000));
  const signature = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` };
}
