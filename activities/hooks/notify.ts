import { createHmac } from 'node:crypto';
import { messageOf, RollgateError, type SecretResolver } from '../../core/index.js';
import { DeliveryError, describeReceiver, receiverKey } from '../../core/hooks/delivery.js';
import type { NotifyTarget } from '../../core/hooks/spec.js';
import type { Message } from '../../core/hooks/state.js';
import { sendRequest } from './http.js';

/** Creates the function that posts a notification to Slack or a webhook. It throws unless delivery is confirmed. */
export const createNotify =
  (secrets: SecretResolver) =>
  async (to: NotifyTarget, message: Message, signal: AbortSignal): Promise<void> => {
    const json = JSON.stringify(to.slack === undefined ? message : slackPayload(message));
    const headers =
      to.secret === undefined ? {} : signatureHeaders(await secrets.resolve(to.secret), message.id, json);
    const response = await sendRequest({ url: receiverKey(to), json, headers }, secrets, signal).catch(
      (error: unknown) => {
        // An unresolved secret keeps its own code and remedy.
        if (error instanceof RollgateError) throw error;
        throw new Error(`could not reach ${describeReceiver(to)}: ${messageOf(error)}`);
      },
    );
    const { ok, summary, isPermanent, retryAfterMs } = response;
    if (!ok)
      throw new DeliveryError(`${describeReceiver(to)} returned ${summary}`, { isPermanent, retryAfterMs });
  };

/**
 * Escaping prevents markup such as `<!channel>` from taking effect. See
 * https://api.slack.com/reference/surfaces/formatting#escaping.
 */
function slackPayload({ text, commands = [] }: Message): { text: string; mrkdwn: false } {
  const body = [text, ...commands].join('\n');
  return {
    text: body.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
    mrkdwn: false,
  };
}

/** See https://www.standardwebhooks.com. */
function signatureHeaders(secret: string, id: string, body: string): Record<string, string> {
  const key = secret.startsWith('whsec_') ? Buffer.from(secret.slice('whsec_'.length), 'base64') : secret;
  const timestamp = String(Math.floor(Date.now() / 1000));
  const signature = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` };
}
