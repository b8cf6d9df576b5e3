import { z } from 'zod';

const File = z.string().optional();

/** The paths refer to the worker host. */
export const tlsFiles = {
  ca: File.describe('Path of the file containing the trusted CA certificates.'),
  cert: File.describe('Path of the client certificate file.'),
  key: File.describe('Path of the client private key file.'),
};
