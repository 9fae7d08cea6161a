import { suggestGrace } from '../../../client-apps/inherited-leases/grace.ts';
import { refusalIn } from '../../../base/errors/state-table.ts';
import { keepingClusterId, STANDBY_AS_IT_IS, STANDBY_ONLY } from '../../../base/model/commands.ts';
import { isOpened, type StageName } from '../../../checkpoint/stage.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { PromotionIssue } from '../../../promotion/issues.ts';
import type { PromotionRequest, PromotionVerdict } from '../../../promotion/types.ts';
import { STATES } from '../../guards/state-table.ts';
import { isWholeCopy } from '../../writer/validate-checkpoint.ts';
import type { ReadinessFacts } from '../facts.ts';
import { evaluatePromotion } from '../verdict.ts';

/** What --standby-only finds in addition to the facts of any promotion. */
export interface StandbyFacts {
  readonly checkpoint: Checkpoint | undefined;
  readonly stage: StageName;
  /** These two are the operator's flags. */
  readonly acceptIncomplete?: boolean;
  readonly clusterId?: bigint;
  /** True if the prefix options are those that the destination was written with. */
  readonly knowsKeys: boolean;
  readonly leases: number;
}

export function evaluateStandby(
  standby: StandbyFacts,
  facts: ReadinessFacts,
  request: PromotionRequest,
): PromotionVerdict {
  const common = evaluatePromotion({ ...facts, doubt: standby.checkpoint?.doubt }, request);
  const isRecorded = isOpened(standby.checkpoint);
  const hindrances = isRecorded ? [] : [...blockers(standby), ...common.hindrances];
  const advice = standby.leases > 0 ? suggestGrace(request).map(text => ({ text })) : [];
  const warnings = [...common.warnings, ...unknowns(standby, facts), ...advice];
  return { ready: hindrances.length === 0, hindrances, warnings };
}

function* blockers(standby: StandbyFacts): Generator<PromotionIssue> {
  const { checkpoint, stage, acceptIncomplete } = standby;
  const form = acceptIncomplete ? STANDBY_AS_IT_IS : STANDBY_ONLY;
  const refusal = refusalIn(STATES[stage], form, {
    ...keepingClusterId(standby.clusterId),
    SUCCESSOR: checkpoint?.successor?.toString(16),
  });
  if (refusal !== undefined) yield { code: refusal.code, text: refusal.message };
}

/** Yields what only the source or etcd-syncer's data directory could tell. */
function* unknowns(
  standby: StandbyFacts,
  { hasRevisions }: ReadinessFacts,
): Generator<PromotionIssue> {
  const { checkpoint, acceptIncomplete, knowsKeys } = standby;
  yield {
    text: 'the old primary was not contacted, and may still be running: keep clients away from it',
  };
  if (!isWholeCopy(checkpoint) && (acceptIncomplete || isOpened(checkpoint))) {
    const text =
      'the copy is incomplete: any key may be missing or outdated, and clients that cache revisions must be restarted';
    yield { code: 'PROMOTE_INCONSISTENT', text };
  } else if (hasRevisions) {
    yield {
      text: "the primary's last revision is not known: if replication was lagging, or stopped before the primary did, gateways hold their clients (see their status), and other clients that cache revisions need a restart",
    };
  }
  if (hasRevisions && !knowsKeys) {
    const text =
      'without the --prefix, --exclude-prefix and --dest-prefix of this pair, its keys are not rewritten, so a compare on `mod_revision` may accept stale data: promote with those options, or restart all clients that cache revisions';
    yield { code: 'DEST_REVISION_LOW', text };
  }
  yield {
    text: 'if etcd-syncer has been down for more than two thirds of --lease-ttl-floor, leases may have expired with their keys',
  };
  if (checkpoint?.policy.skipsAuth) return;
  const half = checkpoint?.isChangingAuth ? ', and the last one may be half applied' : '';
  yield {
    text: `held changes to users and roles are not known${half}: if clients log in, test their logins`,
  };
}
