/** The failure of a query that must be repeated. Temporal passes only the message to the client. */
export const lateQueryMessage = 'the query overtook a pending workflow task; repeat the query';
