import type { PromotionIssue } from './issues.ts';
import type { PromotionRequest } from './types.ts';

/** A fact that is absent blocks nothing. */
interface OptionFacts {
  readonly mayCompact?: boolean | undefined;
  /** How long raising a mirror's revision would take. */
  readonly bumpSeconds?: number;
}

/** Returns what rules out a promotion's options. /status asks this about the stored ones. Pure. */
export function findOptionBlockers(
  request: PromotionRequest,
  { mayCompact, bumpSeconds = 0 }: OptionFacts,
): PromotionIssue[] {
  const found: PromotionIssue[] = [];
  if (request.bumpMargin === undefined) return found;
  if (mayCompact === false) {
    const text =
      "etcd-syncer's user may not compact the standby, which --bump-revision needs: grant it the root role";
    found.push({ code: 'DEST_PERMISSION', text });
  }
  if (bumpSeconds > request.bumpLimit) {
    const text = `raising the revision would take about ${bumpSeconds} s, but --bump-limit is ${request.bumpLimit} s`;
    found.push({ code: 'PROMOTE_BUMP_TOO_FAR', text });
  }
  return found;
}
