import type { Verdict } from './status.ts';

/** A verdict derived from a single status, which cannot tell when the problem began. */
export interface Assessment extends Omit<Verdict, 'since'> {
  /**
   * Identifies the problem across samples. The text cannot, because the numbers in it keep
   * changing.
   */
  readonly kind: string;
  /** How long the problem had already lasted when it was detected. */
  readonly seconds?: number;
  /** Appended to the action, even if an error's advice replaces that action. */
  readonly hint?: string;
  /** What remains true if a condition is not met, to precede ", but". The default is `text`. */
  readonly despite?: string;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
