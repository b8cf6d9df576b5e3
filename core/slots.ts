/** A replication slot for change data capture that a major upgrade has recreated. */
export interface MovedSlot {
  /** The name of the slot on both servers. */
  readonly name: string;
  /** The previous server has the changes up to this LSN. */
  readonly oldLsn: string;
  /** The new server has the changes from this LSN onward. */
  readonly newLsn: string;
}

export const describeMovedSlot = ({ name, oldLsn, newLsn }: MovedSlot, from: string, to: string): string =>
  `Replication slot ${name} ends at LSN ${oldLsn} on ${from} and continues at LSN ${newLsn} on ${to}`;
