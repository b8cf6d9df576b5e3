import { z } from 'zod';

const File = z.string().optional();

/** The paths refer to the worker host. The switches have no default here, which would change the hash of every plan. */
const commonKeys = {
  ca: File.describe('Path of the file containing the trusted CA certificates.'),
  cert: File.describe('Path of the client certificate file.'),
  key: File.describe('Path of the client private key file.'),
  verifyHostname: z
    .boolean()
    .optional()
    .describe(
      "Require that a server's certificate names its address. If false, any certificate signed by `ca` is accepted. Default: true.",
    ),
  rejectUnauthorized: z
    .boolean()
    .optional()
    .describe('Reject a server whose certificate cannot be verified. Default: true.'),
};

export type TlsSettings = z.infer<z.ZodObject<typeof commonKeys>>;

/** Returns the schema of a `tls` key, with the `ownKeys` of a system. */
export const tlsSchema = <Keys extends z.ZodRawShape>(ownKeys: Keys) =>
  z
    .strictObject(commonKeys)
    .extend(ownKeys)
    .refine((tls: TlsSettings) => tls.verifyHostname !== false || tls.ca !== undefined, {
      error: 'true unless tls.ca is set, because anyone can obtain a certificate from a public authority',
      path: ['verifyHostname'],
    });
