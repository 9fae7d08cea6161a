import type { NextStep } from '../base/model/next-step.ts';

/** A summary of replication health for operators. */
export interface Verdict {
  readonly state: 'good' | 'warning' | 'bad';
  readonly text: string;
  /** Empty when there is nothing to add. */
  readonly detail: string;
  /** Where the problem is, if there is one and that is known. `here` is etcd-syncer itself. */
  readonly side?: 'source' | 'destination' | 'here';
  /** When the problem began, in ISO 8601. Absent if the state is `good`. */
  readonly since?: string;
  /** The code of the underlying error, if there is one. */
  readonly code?: string;
  /** Advice on what to do, if any. It is rendered from `next_step`. */
  readonly action?: string;
  /** Absent if there is nothing to do. */
  readonly next_step?: NextStep;
}

/**
 * A verdict derived from a single status, which cannot tell when the problem began. An `action` without
 * a `next_step` is advice that no single command stands for.
 */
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

/** Leaves a leading URL as it is. */
export function capitalize(text: string): string {
  return /^\w+:\/\//.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);
}
