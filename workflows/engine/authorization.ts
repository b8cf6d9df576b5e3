export const withAuthorization = <T>(input: T): T => input;
