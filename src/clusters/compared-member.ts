/** A voting member of the standby, and how its data compares with that of the others. */
export interface ComparedMember {
  readonly id: string;
  readonly name: string;
  /** `unread`: it has an address, but did not answer there. `no-address`: no address leads to it. */
  readonly result: 'same' | 'differs' | 'unread' | 'no-address';
  /** For `differs` and `unread`. */
  readonly reason?: string | undefined;
}
