import { IS_NIGHTLY } from './tiers.ts';

/** Only the nightly run has more than the first row. Other tests use nightly.ts, which asks for a reason. */
export function variants<Row>(rows: readonly Row[]): readonly Row[] {
  return IS_NIGHTLY ? rows : rows.slice(0, 1);
}
