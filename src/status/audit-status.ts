import { formatCountOf } from '../base/util/units.ts';
import type { LeftoverStatus } from './cleanup-status.ts';
import type { MemberAuditStatus } from './compared-member.ts';

/** Mirror mode: whether other clients have changed replicated keys at the destination. */
export interface AuditStatus {
  /** The age of the latest complete answer. Absent until there is one. */
  readonly seconds?: number | undefined;
  /** At most 10,000. */
  readonly changed_keys: number;
  readonly examples: readonly string[];
  /** True while all keys must be compared, because the other clients' writes are compacted. */
  readonly comparing_all: boolean;
  /** Why the latest attempt failed. */
  readonly failure?: string | undefined;
  /** After a failback: a key that a client has put within the pair's scope, and that the source lacks. */
  readonly stray_put?: { readonly key: string; readonly seconds: number } | undefined;
  readonly leftovers?: LeftoverStatus | undefined;
  readonly each_member?: MemberAuditStatus | undefined;
}

export function describeChangedKeys({ changed_keys, examples }: AuditStatus): string {
  const names = examples.map(key => JSON.stringify(key)).join(', ');
  const some = changed_keys > examples.length ? 'such as ' : '';
  return `another client has changed or deleted ${formatCountOf(changed_keys, 'replicated key')} at the standby (${some}${names})`;
}

/** With the raft source in mirror mode: whether the results computed from the log match the primary. */
export interface SelfCheckStatus {
  /** The age of the latest comparison that matched. Absent until there is one, and after a difference. */
  readonly seconds?: number | undefined;
  /** Why the standby may differ from the primary. Present until it has been repaired. */
  readonly doubt?: string | undefined;
  /** Why the repair of a doubt has not started: it needs a majority of the primary's members. */
  readonly waiting?: string | undefined;
  /** Present while the primary's members disagree with each other. */
  readonly divided?: string | undefined;
  /** Why the latest comparison or repair failed. */
  readonly failure?: string | undefined;
  /** The number of repairs since replication last started. */
  readonly repairs: number;
}

export function describeDoubt(doubt: string): string {
  return `the standby's data may differ from the primary's (${doubt})`;
}
