import type { GuardedCall } from '../guarded-call.js';

export const guardPolicy = (
  call: GuardedCall,
  next: (input: GuardedCall['input']) => Promise<unknown>,
): Promise<unknown> => next(call.input);
