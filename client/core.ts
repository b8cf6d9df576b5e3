/* The entry point of `rollgate/core`, which plugins import. It loads no Temporal client or database driver. */

export * from './former-core-names.js';
export * from '../adapters/registry/plugin-api.js';
