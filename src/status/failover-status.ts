/** Whether `promote --accept-loss` would make the standby writable now, as the mode has decided. */
export type FailoverStatus =
  | {
      readonly answer: 'yes';
      /** Present if another instance would run it: its URL, and its own summary of the risks. */
      readonly via?: {
        readonly url: string;
        readonly text: string;
        readonly state: 'good' | 'warning';
        readonly risks?: readonly string[] | undefined;
      };
    }
  | {
      readonly answer: 'no' | 'unknown';
      /** A clause, without a capital or a full stop. */
      readonly reason: string;
      readonly code?: string | undefined;
      /** The answer is unknown because the latest request to the standby has failed or is overdue. */
      readonly check_failed?: true;
    };

export const CAN_FAIL_OVER: FailoverStatus = { answer: 'yes' };

export function blockedBy(error: {
  readonly code?: string | undefined;
  readonly message: string;
}): FailoverStatus {
  return { answer: 'no', reason: error.message, code: error.code };
}

export function undecided(reason: string): FailoverStatus {
  return { answer: 'unknown', reason };
}
