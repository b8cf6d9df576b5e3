export const policyFields = {} as const;
export const starterFields = {} as const;
export const signatureFields = {} as const;
