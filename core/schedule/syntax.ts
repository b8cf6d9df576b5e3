/* The stored spellings of days, times and dates. */

export const dayNames = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const;

const minute = String.raw`([01]\d|2[0-3]):[0-5]\d`;
export const utcOffset = `(Z|[+-]${minute})`;

export const timePatterns = {
  minute: new RegExp(`^${minute}$`),
  time: new RegExp(String.raw`^(${minute}(:[0-5]\d)?|24:00)$`),
  date: new RegExp(String.raw`^\d{4}-\d\d-\d\d( ${minute}(:[0-5]\d)?${utcOffset}?)?$`),
};

const offsetSuffix = new RegExp(`${utcOffset}$`);

/** Returns the timestamp of a date and time that has a UTC offset, or undefined for a local date. */
export const absoluteTime = (date: string): number | undefined =>
  offsetSuffix.test(date) ? Date.parse(date.replace(' ', 'T')) : undefined;
