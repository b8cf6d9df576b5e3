import { z } from 'zod';

export const Time = z.iso.datetime();

export const Count = z.int().min(0);

export const Ms = z.number().min(0);

export const Takeover = z.strictObject({ silent: z.string(), by: z.string() });

export type DeepReadonly<T> = T extends object ? { readonly [K in keyof T]: DeepReadonly<T[K]> } : T;
