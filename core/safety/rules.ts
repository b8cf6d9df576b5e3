/** Each text completes the phrase "rollgate verifies that". */
export const safetyRules = {
  restart: 'a restart changes only what the plan says',
  candidate: 'a promotion candidate can replace the primary',
  attempt: 'a failed attempt that interrupted clients is not repeated',
  health: 'what worked before the run works afterward',
  proof: 'no write is lost before an irreversible step',
} as const;

export type SafetyRule = keyof typeof safetyRules;

/** What a rule covers for one system or kind of run, why it is not enforced, or why it cannot apply. */
export type RuleSupport =
  { readonly covers: string } | { readonly declined: string } | { readonly notApplicable: string };

export type SafetyDeclaration = Readonly<Record<SafetyRule, RuleSupport>>;

export const describeDeclined = (declaration: SafetyDeclaration): string[] =>
  Object.entries(declaration).flatMap(([rule, support]) =>
    'declined' in support ? `that ${safetyRules[rule as SafetyRule]}: ${support.declined}` : [],
  );

/** The name of the health check that a major upgrade also reports as `ARCHIVING_FAILED`. */
export const archivingCheck = 'WAL is archived';
