/* The parts of the configuration schemas that the command line needs before it has loaded Zod. */

/** The stages of a cluster formation, in execution order. */
export const formationStages = ['init', 'serve', 'expand', 'transfer-leader', 'remove-member'] as const;

export const namePattern = /^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$/;
export const nameRule =
  'a name of up to 63 lowercase letters, digits, "-" and "." that starts and ends with a letter or digit';

export const versionPattern = /^\d+(\.\d+){0,3}$/;
