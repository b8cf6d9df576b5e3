/* The entry point of `rollgate/core`, which plugins import. It loads no Temporal client or database driver. */

export * from '../compat/core.js';
export * from '../registry/plugin-api.js';
