import { errorText } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { StandbyVoters } from '../../clusters/standby-voters.ts';
import type { RunContext } from '../../config/context.ts';
import { describeChangedKeys } from '../../status/audit-status.ts';
import type { CheckResult } from '../../status/check-result.ts';
import type { Phase } from '../../status/phase.ts';
import type { Status } from '../../server/status/status.ts';
import { evidenceFile } from '../../storage/data-dir/evidence-file.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import type { SourceStream } from '../source-api/stream.ts';
import type { DestinationWriter } from '../writer/writer.ts';
import { KeyAudit, type KeyAuditOptions } from './key-audit.ts';
import { KeySurvey } from './key-survey.ts';
import { MemberAudit } from './member-audit.ts';
import { SelfCheck } from './self-check.ts';
import { STRAY_PUT } from './stray-puts.ts';

const ROUND_MS = 2_000;
const MEMBER_ROUND_MS = 5_000;
/** The verdict is a warning until the first round, so that is not left waiting. */
const NOT_READY_MS = 50;
/** After this long without a message from the source, there is nothing to compare the state with. */
const SILENT_MS = 5_000;

interface AuditedPipeline {
  readonly storage: LocalState;
  readonly destination: Pick<KeyAuditOptions, 'client' | 'filter'> & {
    readonly writer: DestinationWriter;
  };
  readonly source: Pick<SourceStream, 'identity' | 'model' | 'division' | 'contact'>;
  readonly phase: Phase;
  readonly isReady: boolean;
  readonly isFrozen: boolean;
  readonly endSignal: AbortSignal;
  holdEntries(): Disposable;
}

/** Gathers the evidence about keys that a good verdict needs, for as long as a pipeline writes. */
export class Audits {
  readonly #context: RunContext;
  readonly #pipeline: AuditedPipeline;
  readonly #audit: KeyAudit;
  readonly #survey: KeySurvey;
  readonly #voters: StandbyVoters;
  readonly #members: MemberAudit;
  /** undefined unless the source has a model. */
  readonly #selfCheck: SelfCheck | undefined;

  constructor(context: RunContext, pipeline: AuditedPipeline) {
    const { config, errors, logger } = context;
    const { state } = pipeline.storage;
    const prefix = utf8ToByteString(config.checkpointPrefix);
    this.#context = context;
    this.#pipeline = pipeline;
    this.#survey = new KeySurvey(config);
    this.#audit = new KeyAudit({
      ...pipeline.destination,
      checkpointKey: checkpointKey(prefix, pipeline.source.identity.clusterId),
      states: { resolved: state, confirmed: state.confirmedReader },
      isComparable: () => this.#isComparable,
      strayPut: evidenceFile(config.dataDir.evidence('strayPut'), STRAY_PUT, logger),
      report: error => errors.report(error),
      logger,
      signal: pipeline.endSignal,
    });
    const { client } = pipeline.destination;
    this.#voters = new StandbyVoters({ client, readableKey: prefix, logger });
    this.#members = new MemberAudit({
      voters: this.#voters,
      writer: pipeline.destination.writer,
      report: error => errors.report(error),
      logger,
    });
    const { source, storage } = pipeline;
    this.#selfCheck =
      source.model &&
      new SelfCheck(context, {
        model: source.model,
        writer: pipeline.destination.writer,
        isReady: () =>
          this.#isComparable &&
          (source.contact.silentMs ?? SILENT_MS) < SILENT_MS &&
          storage.snapshots.find() === undefined,
        holdEntries: () => pipeline.holdEntries(),
        signal: pipeline.endSignal,
      });
  }

  get status(): Pick<Status, 'audit' | 'keys' | 'self_check'> {
    if (this.#pipeline.isFrozen) return {};
    const { division: divided } = this.#pipeline.source;
    const self_check = this.#selfCheck?.status ?? (divided ? { divided, repairs: 0 } : undefined);
    const audit = { ...this.#audit.status, each_member: this.#members.status };
    return { audit, keys: this.#survey.result, self_check };
  }

  /** True while a finding can be stored in the checkpoint. */
  get isWriting(): boolean {
    const { destination, isFrozen } = this.#pipeline;
    return destination.writer.checkpoint !== undefined && !isFrozen;
  }

  /** Describes the replicated keys that are known to differ, if there are any. */
  get changedKeys(): string | undefined {
    const { status } = this.#audit;
    return status.changed_keys === 0 ? undefined : describeChangedKeys(status);
  }

  /** Call it while `isWriting`. */
  recordCheck(result: CheckResult): void {
    this.#members.recordCheck(result);
  }

  noteOwn(revision: number): void {
    this.#audit.noteOwn(revision);
  }

  /** See `SelfCheck.suspendRepairs`. */
  suspendRepairs(): Disposable | undefined {
    return this.#selfCheck?.suspendRepairs();
  }

  /** Call it once the checkpoint is acquired. Never rejects. */
  async run(): Promise<void> {
    const report = (error: unknown): void => {
      if (!this.#pipeline.endSignal.aborted)
        this.#context.logger.warn({ reason: errorText(error) }, 'stopped verifying the keys');
    };
    const audits = [this.#auditKeys(), this.#auditMembers(), this.#selfCheck?.run()];
    await Promise.all(audits.map(audit => audit?.catch(report)));
  }

  async #auditMembers(): Promise<void> {
    const { endSignal } = this.#pipeline;
    using _ = this.#voters;
    while (!this.#pipeline.isFrozen) {
      await orAborted(this.#members.audit(), endSignal);
      await pause(MEMBER_ROUND_MS, endSignal);
    }
  }

  async #auditKeys(): Promise<void> {
    const { storage, endSignal } = this.#pipeline;
    using audit = this.#audit;
    while (!this.#pipeline.isFrozen) {
      while (!this.#isComparable) await pause(NOT_READY_MS, endSignal);
      this.#survey.update(storage.state);
      await audit.audit();
      await pause(ROUND_MS, endSignal);
    }
  }

  /** After a restart, the state first replays the entries that the destination already has. */
  get #isComparable(): boolean {
    const { destination, storage, phase, isReady, isFrozen, endSignal } = this.#pipeline;
    const { consistent, checkpoint } = destination.writer;
    if (endSignal.aborted || isFrozen || !isReady || phase !== 'replicating') return false;
    return consistent && storage.state.resolved.index >= (checkpoint?.index ?? 0);
  }
}
