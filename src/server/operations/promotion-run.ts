import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { PromotionStep } from '../../base/model/promotion-step.ts';
import { type GraceOptions, remainingGrace } from '../../client-apps/inherited-leases/grace.ts';
import { type DifferingMember, withoutDiffering } from '../../clusters/differing-members.ts';
import { type NotServing, warnOfNotServing } from '../../clusters/serving.ts';
import { differingMemberIssue, issueOf, type PromotionIssue } from '../../promotion/issues.ts';
import { afterLoss, dependsOnLoss, warnOfCompaction } from '../../promotion/lost-writes.ts';
import { failoverWith } from '../../promotion/options.ts';
import { kubernetesRefusal } from '../../promotion/skip-compaction.ts';
import { StepMeter } from '../../promotion/step-meter.ts';
import {
  type Loss,
  optionFlags,
  type PromotionRequest,
  type PromotionStatus,
} from '../../promotion/types.ts';
import type { Phase } from '../../status/phase.ts';
import { StepRunner } from './step-runner.ts';

export type Step = (signal: AbortSignal) => Promise<unknown>;

/**
 * What an algorithm supplies. The record that ends replication is a promotion's only durable state,
 * so nothing is rolled back before it, and every step after it can be repeated. A step reports the
 * work that it finds necessary with `PromotionRun.enter`.
 */
export type PromotionSteps =
  /** For a dry run, or an algorithm that calls `noteRecord` in the middle of a step. */
  | { readonly reversible: readonly Step[] }
  | {
      readonly reversible: readonly Step[];
      /** Writes the record. The promotion cannot be cancelled once this step has begun. */
      readonly endReplication: Step;
      readonly final: readonly Step[];
    }
  /** What remains of a promotion whose record an earlier process has written. */
  | { readonly resumed: readonly Step[] };

/** The options that a promotion's record can hold. */
export type RecordedOptions = Partial<
  Pick<
    PromotionRequest,
    | 'bumpLimit'
    | 'leaseGrace'
    | 'leaseGracePrefixes'
    | 'leaseLimit'
    | 'keepWatches'
    | 'skipCompaction'
  >
>;

/** What only a promotion's algorithm knows. A position that is absent is unknown. */
export type PromotionFindings = Partial<Omit<PromotionStatus, 'dry_run' | 'options' | 'error'>>;

interface RunOptions {
  readonly firstStep?: PromotionStep;
  /** When the request arrived, if clients have been waiting since then. */
  readonly startedMs?: number | undefined;
  /** Receives the steps. A command prints them itself. */
  readonly logger?: Logger;
}

/**
 * What every kind of promotion has in common. It hands the steps to a `StepRunner`, and collects the
 * options in effect, the warnings and the outcome. It is the only source of a `PromotionStatus`.
 */
export class PromotionRun {
  readonly request: PromotionRequest;
  /** The members that served no reads when clients could switch. */
  notServing: readonly NotServing[] = [];
  /** The members that this run has found to have wrong data. */
  differing: readonly DifferingMember[] = [];
  /** True if the standby may have keys that are not this pair's. etcd compacts all keys at once. */
  mayHaveTenants = false;
  readonly #logger: Logger | undefined;
  readonly #cancellation = new AbortController();
  readonly #warnings = new Map<string, PromotionIssue>();
  #effective: PromotionRequest;
  #runner: StepRunner<string> | undefined;
  /** Whether the record that ends replication exists; undefined unless that has been seen. */
  #hasRecord: boolean | undefined;
  #step: PromotionStep;
  #meter = new StepMeter();
  #startedMs: number;
  #seconds: number | undefined;
  #error: SyncerError | undefined;

  constructor(request: PromotionRequest, options: RunOptions = {}) {
    this.request = request;
    this.#effective = request.isPlaceholder ? withoutOptions(request) : request;
    this.#logger = options.logger;
    this.#step = options.firstStep ?? 'asking the source';
    this.#startedMs = options.startedMs ?? performance.now();
  }

  /** The request with the options that really apply. Every report is built from it. */
  get effective(): PromotionRequest {
    return this.#effective;
  }

  get step(): PromotionStep {
    return this.#step;
  }

  /** False from the moment when the record may exist. */
  get isReversible(): boolean {
    if (this.#hasRecord !== undefined) return !this.#hasRecord;
    return this.#runner?.isReversible ?? true;
  }

  get isRecorded(): boolean {
    return this.#hasRecord === true;
  }

  get error(): SyncerError | undefined {
    return this.#error;
  }

  /** A promotion can be cancelled before it has any steps, while it waits for a connection. */
  get cancelled(): AbortSignal {
    return this.#cancellation.signal;
  }

  get elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }

  /** The time until clients could switch; undefined unless this run has opened the standby. */
  get seconds(): number | undefined {
    return this.#seconds;
  }

  get isFinished(): boolean {
    return this.#step === 'done' || this.#step === 'refused';
  }

  /** Returns the phase of the process, or undefined if that of replication applies. */
  phase(isOpen: boolean, isFinished = this.isFinished): Phase | undefined {
    if (this.#step === 'refused' || this.request.dryRun) return undefined;
    if (this.request.rehearsal) return isFinished ? undefined : 'promoting';
    return isOpen ? 'promoted' : 'promoting';
  }

  enter(step: PromotionStep): void {
    if (step === this.#step && step !== 'asking the source') return;
    this.#step = step;
    this.#meter = new StepMeter();
    this.#logger?.info({ step, dry_run: this.request.dryRun }, 'promotion');
  }

  readonly onProgress = (done: number, total: number): void => this.#meter.report(done, total);

  /** A repeated warning is listed once. */
  warn(...warnings: readonly (PromotionIssue | string)[]): void {
    for (const issue of warnings.map(issueOf)) this.#warnings.set(issue.text, issue);
  }

  withdraw(warning: string): void {
    this.#warnings.delete(warning);
  }

  /** Leaves the time so far out of the promotion's duration. */
  restartClock(): void {
    this.#startedMs = performance.now();
  }

  /** Replaces the requested options with those of the earlier promotion that this run continues. */
  resume(recorded: RecordedOptions): void {
    this.#effective = { ...withoutOptions(this.request), ...recorded };
  }

  override(options: RecordedOptions): void {
    this.#effective = { ...this.#effective, ...options };
  }

  /** Call it before the point of no return. */
  noteLoss(loss: Loss | undefined): void {
    this.#effective = afterLoss(this.#effective, loss);
  }

  /** Turns a failover's stored --skip-compaction off, and refuses any other. */
  noteKubernetes(): void {
    if (!dependsOnLoss(this.request)) throw kubernetesRefusal(this.request);
    this.noteLoss('kubernetes');
  }

  /**
   * Takes the grace of a repeated command. Returns false if it has none, or the one in effect, or one
   * that would be over by now, unless that ends a longer one.
   *
   * @param openedMs when clients could switch, as Unix time; undefined if they cannot yet
   */
  takeGrace(grace: GraceOptions, openedMs: number | undefined): boolean {
    const { leaseGrace, leaseGracePrefixes } = grace;
    const rest = remainingGrace(grace, openedMs ?? Date.now());
    const isShorter = leaseGrace > 0 && leaseGrace < this.#effective.leaseGrace;
    if ((rest.leaseGrace === 0 && !isShorter) || isSameGrace(grace, this.#effective)) return false;
    this.override({ leaseGrace, leaseGracePrefixes });
    if (openedMs === undefined || isShorter) return true;
    const text = `--lease-grace=${leaseGrace} was given ${Math.ceil(leaseGrace - rest.leaseGrace)} s after the promotion: it does not bring back a lease that had expired by then`;
    this.warn({ kind: 'accepted-cost', text });
    return true;
  }

  /** Takes the steps in order. Rejects with the error that stopped them, which is for `fail`. */
  async take(steps: PromotionSteps, halt: AbortSignal): Promise<void> {
    const reversible = 'reversible' in steps ? steps.reversible : [];
    const runner = new StepRunner({
      reversibleSteps: reversible.map((run, index) => ({ name: `reversible ${index}`, run })),
      finalSteps: this.#finalSteps(steps).map((run, index) => ({
        name: `final ${index}`,
        run: async () => void (await run(halt)),
      })),
    });
    this.#runner = runner;
    if ('resumed' in steps) this.noteRecord();
    const outcome = await runner.run(AbortSignal.any([halt, this.cancelled]));
    if (outcome === 'rolled-back') throw runner.failure;
  }

  /** For a reversible step that sees the record. Its promotion can only be finished from here on. */
  noteRecord(): void {
    this.#hasRecord = true;
  }

  /** Stops the clock when clients can switch. */
  open(): void {
    this.#seconds = Math.round(this.elapsedMs) / 1_000;
  }

  /** Aborts `cancelled`. Returns false if it is too late. */
  cancel(): boolean {
    if (!this.isReversible || this.isFinished) return false;
    const text = 'the promotion was cancelled before it had ended replication';
    this.#cancellation.abort(new SyncerError('PROMOTE_CALLED_OFF', text));
    return true;
  }

  /**
   * Without the record, an error refuses the promotion. With it, the promotion is only interrupted.
   *
   * @param hasRecord whether the record exists, if the caller can tell despite the error
   */
  fail(error: SyncerError, hasRecord = this.#hasRecord): void {
    this.#hasRecord = hasRecord;
    const isInDoubt = !(this.isReversible || this.isRecorded);
    const text = `interrupted while writing the promotion record, which may or may not exist now (${error.message}): run the same command again`;
    this.#error = isInDoubt ? new SyncerError('INTERRUPTED', text) : error;
    if (!this.isRecorded) this.#step = 'refused';
  }

  status(found: PromotionFindings): PromotionStatus {
    const { notServing } = this;
    const { differing_members: differing = this.differing, destination = '', client_urls } = found;
    const error = this.#error && { code: this.#error.code, message: this.#error.message };
    const hindrances = this.#blockers(found.hindrances ?? []);
    const options = optionFlags(this.#effective);
    const status: PromotionStatus = {
      step: this.#step,
      progress: this.#meter.progress,
      dry_run: this.request.dryRun,
      rehearsal: this.request.rehearsal || undefined,
      // The `promote` of 0.6.0 prints these three unless they are 0.
      ...{ cluster_id: '0', revision: 0, unapplied: 0 },
      source_answers: false,
      ready: hindrances.length === 0,
      seconds: this.#seconds,
      ...found,
      destination: withoutDiffering(destination.split(','), differing).join(),
      client_urls: client_urls && withoutDiffering(client_urls, differing),
      differing_members: differing.length > 0 ? differing : undefined,
      hindrances,
      warnings: [
        ...(found.warnings ?? []),
        ...(this.#step === 'refused' ? [] : warnOfCompaction(this.#effective, this.mayHaveTenants)),
        ...this.#warnings.values(),
        ...notServing.map(warnOfNotServing),
        ...differing.map(differingMemberIssue),
      ],
      options: options.length > 0 ? options : undefined,
      not_serving: notServing.length > 0 ? notServing : undefined,
      error,
    };
    return withoutUndefined(status);
  }

  #finalSteps(steps: PromotionSteps): readonly Step[] {
    if ('resumed' in steps) return steps.resumed;
    if (!('endReplication' in steps)) return [];
    return [signal => steps.endReplication(signal).then(() => this.noteRecord()), ...steps.final];
  }

  /** The error that refused the promotion is a blocker, unless it only sums up those that were found. */
  #blockers(found: readonly PromotionIssue[]): readonly PromotionIssue[] {
    const error = this.#step === 'refused' ? this.#error : undefined;
    if (error === undefined || found.some(({ code }) => code === error.code)) return found;
    return [...found, { code: error.code, text: error.message }];
  }
}

function withoutOptions(request: PromotionRequest): PromotionRequest {
  const { dryRun, acceptLoss, check, rehearsal = false } = request;
  return { ...failoverWith(), dryRun, acceptLoss, check, rehearsal };
}

export function isSameGrace(a: GraceOptions, b: GraceOptions): boolean {
  return (
    a.leaseGrace === b.leaseGrace &&
    String(a.leaseGracePrefixes ?? []) === String(b.leaseGracePrefixes ?? [])
  );
}

function withoutUndefined<T extends object>(object: T): T {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as T;
}
