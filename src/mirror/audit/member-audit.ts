import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ComparedMember } from '../../clusters/compared-member.ts';
import type { StandbyVoters } from '../../clusters/standby-voters.ts';
import { type CheckResult, FOUND_BY_CHECK } from '../../contract/status/check-result.ts';
import { describeMember, type MemberAuditStatus } from '../../contract/status/compared-member.ts';
import type { Evidence } from '../../storage/data-dir/evidence-file.ts';

interface MemberAuditOptions {
  readonly voters: Pick<StandbyVoters, 'compare'>;
  readonly damaged: Evidence<readonly string[]>;
  readonly report: (error: SyncerError) => void;
  readonly logger: Logger;
}

/**
 * Verifies continuously that no member of the destination has lost a write. The writer reads only one.
 * Revisions do not show a damaged value, so it also keeps what `check` has found.
 */
export class MemberAudit {
  readonly #options: MemberAuditOptions;
  #members: readonly ComparedMember[] = [];
  /** The IDs of the members that `check` has found to differ, once they are loaded. */
  #damaged: readonly string[] | undefined;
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
      await this.#changeDamaged(ids => ids.filter(id => found.some(member => member.id === id)));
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

  async recordCheck({ differing, equal }: CheckResult): Promise<void> {
    await this.#changeDamaged(ids => [
      ...new Set([...ids.filter(id => !equal.includes(id)), ...differing]),
    ]);
    for (const member of this.status.members.filter(({ id }) => differing.includes(id)))
      this.#options.report(new SyncerError('STANDBY_DIFFERS', describeMember(member)));
  }

  async #changeDamaged(change: (ids: readonly string[]) => readonly string[]): Promise<void> {
    const { damaged: file } = this.#options;
    const stored = this.#damaged ?? (await file.load()) ?? [];
    // Another call may have changed the list while this one was loading it.
    const before = this.#damaged ?? stored;
    this.#damaged = change(before);
    if (this.#damaged.join() !== before.join()) await file.save(this.#damaged);
  }

  #withDamage(member: ComparedMember): ComparedMember {
    return member.result !== 'differs' && this.#damaged?.includes(member.id)
      ? { ...member, result: 'differs', reason: FOUND_BY_CHECK }
      : member;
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
