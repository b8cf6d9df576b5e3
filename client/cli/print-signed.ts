import { RollgateError } from '../../core/index.js';
import type { Invocation } from './cli.js';
import { exitCodes } from './print-error.js';

export interface PrintSignedOptions {
  readonly printSigned?: boolean;
}

export async function printSigned(
  invocation: Invocation,
  sign: (keyFile: string) => Promise<object>,
): Promise<number> {
  if (invocation.signingKey === undefined)
    throw new RollgateError(
      'USAGE',
      '--print-signed requires a key',
      'Pass --signing-key FILE or set ROLLGATE_SIGNING_KEY.',
    );
  invocation.jsonLine(await sign(invocation.signingKey));
  return exitCodes.done;
}
