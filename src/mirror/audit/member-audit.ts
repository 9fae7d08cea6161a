import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { DifferingMemberIds } from '../../checkpoint/types.ts';
import type { ComparedMember } from '../../clusters/compared-member.ts';
import type { StandbyVoters } from '../../clusters/standby-voters.ts';
import { type CheckResult, FOUND_BY_CHECK } from '../../status/check-result.ts';
import { describeMember, type MemberAuditStatus } from '../../status/compared-member.ts';
import type { DestinationWriter } from '../writer/writer.ts';

const FOUND_EARLIER = 'it had lost a write when it was last compared';

interface MemberAuditOptions {
  readonly voters: Pick<StandbyVoters, 'compare'>;
  readonly writer: Pick<DestinationWriter, 'differingMembers' | 'setDifferingMembers'>;
  readonly report: (error: SyncerError) => void;
  readonly logger: Logger;
}

/**
 * Verifies continuously that no member of the destination has lost a write. The writer reads only one.
 * Revisions do not show a damaged value, so it also keeps what `check` has found. The findings are
 * stored in the checkpoint, so that another instance or a failover knows of them.
 */
export class MemberAudit {
  readonly #options: MemberAuditOptions;
  #members: readonly ComparedMember[] = [];
  #comparedMs: number | undefined;
  #failure: string | undefined;

  constructor(options: MemberAuditOptions) {
    this.#options = options;
  }

  get status(): MemberAuditStatus {
    const comparedMs = this.#comparedMs;
    return {
      seconds: comparedMs === undefined ? undefined : (performance.now() - comparedMs) / 1_000,
      members: this.#members.map(member => this.#withDamage(member)),
      failure: this.#failure,
    };
  }

  /** Never rejects. */
  async audit(): Promise<void> {
    const startedMs = performance.now();
    try {
      const found = await this.#options.voters.compare();
      const isComplete = found.every(({ result }) => result !== 'unread');
      const readCount = found.filter(({ result }) => ['same', 'differs'].includes(result)).length;
      this.#members = found.map(member => this.#update(member, isComplete && readCount > 1));
      this.#store({
        damaged: this.#stored.damaged.filter(id => found.some(member => member.id === id)),
        behind: this.#members.filter(({ result }) => result === 'differs').map(({ id }) => id),
      });
      if (isComplete) this.#comparedMs = startedMs;
      this.#failure = undefined;
    } catch (error) {
      this.#failure = errorText(error);
      this.#options.logger.debug({ reason: this.#failure }, "could not list the standby's members");
    }
  }

  recordCheck({ differing, equal }: CheckResult): void {
    const { damaged, behind } = this.#stored;
    const kept = damaged.filter(id => !equal.includes(id));
    this.#store({ damaged: [...new Set([...kept, ...differing])], behind });
    for (const member of this.status.members.filter(({ id }) => differing.includes(id)))
      this.#options.report(new SyncerError('STANDBY_DIFFERS', describeMember(member)));
  }

  get #stored(): DifferingMemberIds {
    return this.#options.writer.differingMembers ?? { damaged: [], behind: [] };
  }

  #store(ids: DifferingMemberIds): void {
    const isEmpty = ids.damaged.length + ids.behind.length === 0;
    this.#options.writer.setDifferingMembers(isEmpty ? undefined : ids);
  }

  #withDamage(member: ComparedMember): ComparedMember {
    return member.result !== 'differs' && this.#stored.damaged.includes(member.id)
      ? { ...member, result: 'differs', reason: FOUND_BY_CHECK }
      : member;
  }

  #recall(member: ComparedMember): ComparedMember | undefined {
    if (!this.#stored.behind.includes(member.id)) return undefined;
    return { ...member, result: 'differs', reason: FOUND_EARLIER };
  }

  /** A difference stands until the member is seen to match, which needs the answers of the others too. */
  #update(member: ComparedMember, isConclusive: boolean): ComparedMember {
    const { report, logger } = this.#options;
    const earlier = this.#members.find(({ id }) => id === member.id) ?? this.#recall(member);
    if (earlier?.result === 'differs')
      return member.result === 'differs' || (member.result === 'same' && isConclusive)
        ? member
        : earlier;
    if (member.result === 'differs')
      report(new SyncerError('STANDBY_DIFFERS', describeMember(member)));
    if (member.result === 'no-address' && earlier?.result !== 'no-address')
      logger.info(describeMember(member));
    return member;
  }
}
