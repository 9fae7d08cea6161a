import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ComparedMember, StandbyVoters } from '../../clusters/standby-voters.ts';
import { describeMember, type MemberAuditStatus } from '../../contract/status/compared-member.ts';

interface MemberAuditOptions {
  readonly voters: Pick<StandbyVoters, 'compare'>;
  readonly report: (error: SyncerError) => void;
  readonly logger: Logger;
}

/** Verifies continuously that no member of the destination has lost a write. The writer reads only one. */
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
      members: this.#members,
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
      if (isComplete) this.#comparedMs = startedMs;
      this.#failure = undefined;
    } catch (error) {
      this.#failure = errorText(error);
      this.#options.logger.debug({ reason: this.#failure }, "could not list the standby's members");
    }
  }

  /** A difference stands until the member is seen to match, which needs the answers of the others too. */
  #update(member: ComparedMember, isConclusive: boolean): ComparedMember {
    const { report, logger } = this.#options;
    const earlier = this.#members.find(({ id }) => id === member.id);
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
