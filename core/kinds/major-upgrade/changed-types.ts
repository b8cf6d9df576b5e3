import type { FollowUp } from '../../ports/consumers.js';

/* Drivers cache the OIDs of user-defined types, often for the life of the process. A row copy changes those OIDs. */

const maxNames = 30;

export function describeChangedTypes(types: readonly string[] = []): string | undefined {
  if (types.length === 0) return undefined;
  const more = types.length > maxNames ? ` and ${types.length - maxNames} more` : '';
  return `The row copy changes the OIDs of these types: ${types.slice(0, maxNames).join(', ')}${more}`;
}

export const restartWarning = (changedTypes: string | undefined): string[] =>
  changedTypes === undefined
    ? []
    : [
        `${changedTypes}. Applications that use them must restart after each cutover or failback, because drivers with cached OIDs can fail or silently return wrong values. With copy.from: standby, the OIDs are preserved.`,
      ];

export const restartTasks = (changedTypes: string | undefined): FollowUp[] =>
  changedTypes === undefined
    ? []
    : [
        {
          what: changedTypes,
          command:
            'restart each application that uses them and has been running since before the last cutover or failback',
        },
      ];
