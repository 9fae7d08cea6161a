import type { Side } from '../base/model/side.ts';
import type { NamedPrimary } from '../clusters/primary/decide.ts';

export type BySide<T> = Readonly<Record<Side, T>>;

/** The cluster that the gateway's clients have used last, and its revision at that time. */
export interface LastServed {
  readonly side: Side;
  readonly revision: number;
}

/** What a gateway must not forget when a cluster falls silent, or when it restarts. */
export interface Memory {
  /** undefined for a cluster that has never responded. */
  readonly ids: BySide<bigint | undefined>;
  /** The record with the highest epoch so far. */
  readonly namedPrimary?: NamedPrimary | undefined;
  /** True once the source has been served for lack of any record. */
  readonly hasServed?: boolean | undefined;
  /** True if the supposed primary was last seen in a rehearsal, whose tests may delete its mark. */
  readonly isRehearsing?: boolean | undefined;
  /** True if the supposed primary was a standby when it was last read. It is then not served unread. */
  readonly wasStandby?: boolean | undefined;
  readonly lastServed?: LastServed | undefined;
  /** Stands until both clusters agree, or a record has a higher epoch. */
  readonly conflict?: { readonly text: string; readonly epoch: number } | undefined;
}

export const NO_MEMORY: Memory = { ids: { source: undefined, destination: undefined } };

export function bySide<T>(of: (side: Side) => T): BySide<T> {
  return { source: of('source'), destination: of('destination') };
}

/** True if the gateway has a last known primary. */
export function hasDecision({ namedPrimary, hasServed }: Memory): boolean {
  return namedPrimary !== undefined || hasServed === true;
}
