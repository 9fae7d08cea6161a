/** The answer to one of the gate's questions. A caller that has no answer must say why. */
export type Answer = Yes | No | Unknown;

export interface Yes {
  readonly is: 'yes';
}

export interface No {
  readonly is: 'no';
  readonly reason: string;
  /** True if the target has become the primary, so that clients may depend on its data. */
  readonly isPrimary?: true;
}

export interface Unknown {
  readonly is: 'unknown';
  /** Asking again can help after `failed-read`, but not with `no-evidence`. */
  readonly cause: 'failed-read' | 'no-evidence';
  readonly reason: string;
}

export const YES: Yes = { is: 'yes' };

export function no(reason: string): No {
  return { is: 'no', reason };
}

export function failedRead(reason: string): Unknown {
  return { is: 'unknown', cause: 'failed-read', reason };
}

export function noEvidence(reason: string): Unknown {
  return { is: 'unknown', cause: 'no-evidence', reason };
}
