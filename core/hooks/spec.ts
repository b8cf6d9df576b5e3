export const hookFields = {} as const;
