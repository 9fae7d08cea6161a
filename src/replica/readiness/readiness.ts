import { type ErrorCode, isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { repeat } from '../../base/util/pause.ts';
import { retryFileAccess } from '../../base/util/retry.ts';
import type { Majority } from '../../clusters/majority/majority.ts';
import type { RunContext } from '../../config/context.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { paceOf } from '../../etcd/paging/pace.ts';
import { type CheckResult, FOUND_BY_CHECK } from '../../status/check-result.ts';
import type { Leader } from '../core/leader.ts';
import {
  assessMembers,
  deniedAccessFirst,
  excuseFailedReads,
  findRevisionDifference,
  type MemberReport,
  type Needed,
  type Problem,
} from '../core/readiness.ts';
import { awaitServing } from '../peer/catching-up.ts';
import { ClientPorts, type ClientPortsOptions, tryEachPort } from '../peer/client-ports.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { type AllKeysOptions, compareAllKeys } from './all-keys.ts';
import type { HashChecker } from './hash-checker.ts';
import { MemberInspector } from './member-inspector.ts';
import { SampleCheck } from './sample-check.ts';

const TICK_MS = 100;
const CHECK_MS = 2_000;
const SAMPLE_MS = 5_000;
/** After a change, checks repeat quickly for this long: a member that starts does not serve at once. */
const SETTLE_MS = 3_000;
/** A problem is logged once it has lasted this long, so that a member's restart is not. */
const REPORT_AFTER_MS = 10_000;
/** A command checks its plan and then begins. Both share one comparison. */
const PROOF_VALID_MS = 5_000;
/** A long comparison is valid for a multiple of its duration, since the members then have to catch up. */
const PROOF_VALID_FACTOR = 4;

const NOT_CHECKED: Problem = {
  code: 'STANDBY_UNCOMPARED',
  text: 'the standby has not been checked yet',
  isBlocker: false,
};

/**
 * How the present data is compared. Hashes are faster, but a member of the source applies no writes
 * while it computes one.
 */
type ProofMethod = 'hashes' | 'keys';

export interface ReadinessParts {
  readonly source: Omit<ClientPortsOptions, 'members'> & {
    readonly clusterId: bigint;
    readonly client: EtcdClient;
    readonly majority: Majority;
  };
  readonly standby: ClientPortsOptions & { readonly clusterId: bigint };
  readonly node: {
    readonly leader: Leader;
    readonly isWithholdingHeartbeats: boolean;
    wantsSpaceAlarm(member: bigint): boolean;
  };
  readonly hashes: Pick<
    HashChecker,
    'dispute' | 'stoppage' | 'findDifference' | 'findDisagreement' | 'recordSuccess'
  >;
  /** Problems with the clients' keepalives and tokens: the acute ones at `nowMs`, or else all. */
  readonly requestProblems: (nowMs?: number) => readonly Problem[];
  readonly gate: { shareFiles(): Promise<void> };
  /** Aborted when the session ends. */
  readonly signal: AbortSignal;
}

/** The latest values that could be read. */
export interface StandbyFigures {
  readonly revision?: number | undefined;
  readonly leases?: number | undefined;
  /** Open at all members together. */
  readonly watches?: number;
  readonly databaseBytes?: number | undefined;
  /** The smallest of the members' quotas. */
  readonly quotaBytes?: number | undefined;
  /** True if the standby has inherited a NOSPACE alarm. */
  readonly isSourceFull?: boolean;
  /** True if it has inherited the write fence. */
  readonly hasWriteFence?: boolean;
  /** A revision of the source whose entry the standby has applied. */
  readonly sourceRevision?: number | undefined;
}

/**
 * Checks that the standby could take over (core/readiness.ts): cheaply and all the time for the
 * verdict, and with a comparison of the present data before a planned operation.
 *
 * It never stops replication, because even a flawed standby may be needed for a failover. Later
 * writes can hide a difference from the cheap check, so one is stored until all data matches again.
 */
export class Readiness {
  readonly samples: SampleCheck;
  readonly #context: RunContext;
  readonly #parts: ReadinessParts;
  readonly #peers: PeerPorts;
  readonly #ports: ClientPorts;
  #inspectors: readonly MemberInspector[] = [];
  /** When to log each current problem; Infinity once it has been logged. */
  #reportDueMs = new Map<ErrorCode, number>();
  #problems: readonly Problem[] = [NOT_CHECKED];
  #figures: StandbyFigures = {};
  #difference: string | undefined;
  /** The members that could be checked at the last tick, and when that last changed. */
  #checkable = { names: '', sinceMs: Number.NEGATIVE_INFINITY };
  #checkedMs = Number.NEGATIVE_INFINITY;
  /** When a comparison of the present data last began. */
  #triedMs = Number.NEGATIVE_INFINITY;
  /** The last one that covered all members. */
  #proven: { readonly startedMs: number; readonly endedMs: number } | undefined;
  #initialResultMs = Number.POSITIVE_INFINITY;
  #sourceFailure: { readonly error: SyncerError; readonly retryMs: number } | undefined;

  constructor(context: RunContext, parts: ReadinessParts) {
    const { standby } = parts;
    this.#context = context;
    this.#parts = parts;
    this.samples = new SampleCheck(parts.source.majority);
    this.#peers = new PeerPorts(standby.http, standby.clusterId, context.logger);
    this.#ports = new ClientPorts(context, standby);
    this.setMembers(standby.members);
  }

  /** @param members the voters. A learner serves no clients, and a failover does not need it. */
  setMembers(members: readonly Member[]): void {
    const former = this.#inspectors;
    this.#inspectors = members.map(
      member =>
        former.find(each => each.member.id === member.id) ??
        new MemberInspector(member, this.#peers, this.#ports),
    );
    for (const each of former) if (!this.#inspectors.includes(each)) each[Symbol.dispose]();
    this.#checkedMs = Number.NEGATIVE_INFINITY;
  }

  /** The result of the latest check. */
  get problems(): readonly Problem[] {
    const { stoppage } = this.#parts.hashes;
    return this.#withDifference([
      ...this.#problems,
      ...(stoppage ? [stoppage] : []),
      ...this.#parts.requestProblems(performance.now()),
    ]);
  }

  get figures(): StandbyFigures {
    return this.#figures;
  }

  get msSinceChecked(): number | undefined {
    return Number.isFinite(this.#checkedMs) ? performance.now() - this.#checkedMs : undefined;
  }

  get hasDifference(): boolean {
    return this.#difference !== undefined;
  }

  /** True once the standby has passed its first check, or has had the time to. */
  get hasInitialResult(): boolean {
    return performance.now() >= this.#initialResultMs;
  }

  /** Checks until the session ends. Never rejects. */
  async run(): Promise<void> {
    const { config, logger } = this.#context;
    const { signal } = this.#parts;
    const read = (): Promise<string | undefined> => config.dataDir.standbyDiffers.read();
    const what = 'read the result of the last comparison';
    this.#difference = await retryFileAccess(read, { logger, signal, what }).catch(errorText);
    await Promise.all([
      repeat(() => this.#tick(performance.now()), TICK_MS, signal),
      repeat(() => this.#compareSample(), SAMPLE_MS, signal),
    ]);
    for (const opened of [...this.#inspectors, this.#ports]) opened[Symbol.dispose]();
  }

  /** Runs the cheap check now. */
  async check(needed: Needed, signal: AbortSignal): Promise<readonly Problem[]> {
    return this.#withDifference(assessMembers(await orAborted(this.#inspect(), signal), needed));
  }

  /** Like `check`, but relies on no earlier answer of a member. */
  async recheck(needed: Needed, signal: AbortSignal): Promise<readonly Problem[]> {
    for (const inspector of this.#inspectors) inspector.expire();
    return [...(await this.check(needed, signal)), ...this.#parts.requestProblems()];
  }

  /** Also compares the present data. A compaction's cached hash would miss any damage since. */
  async prove(
    needed: Needed,
    signal: AbortSignal,
    method: ProofMethod = 'hashes',
  ): Promise<readonly Problem[]> {
    for (const inspector of this.#inspectors) inspector.expire();
    const reports = await orAborted(this.#inspect(), signal);
    const problems = [...assessMembers(reports, needed), ...this.#parts.requestProblems()];
    if (!this.#isProven && !problems.some(({ isBlocker }) => isBlocker)) {
      const applying = this.#inspectors.filter(({ name }) =>
        reports.some(report => report.name === name && report.applyFailure === undefined),
      );
      problems.push(...(await orAborted(this.#comparePresent(applying, method, signal), signal)));
    }
    return this.#withDifference(problems);
  }

  /** The scheduled check. Returns the first difference, and throws if the keys cannot be compared. */
  async compareKeys(members: readonly Member[]): Promise<string | undefined> {
    const { checkMaxRate: maxRate, checkMaxLoad } = this.#context.config;
    const { signal } = this.#parts;
    const compared = this.#inspectors.filter(({ member }) =>
      members.some(({ id }) => id === member.id),
    );
    // A standby that lags slows the reads down by itself, because they are linearizable.
    const limits = { maxRate, maxLoad: checkMaxLoad / 100, isBehind: async () => false, signal };
    return await this.#readKeys({ members: compared, pace: paceOf(limits), signal });
  }

  /** Takes the result of the `check` command as that of a comparison of the present data. */
  async recordCheck({ differing, equal }: CheckResult): Promise<void> {
    const among = (ids: readonly string[]): readonly MemberInspector[] =>
      this.#inspectors.filter(({ member }) => ids.includes(member.id.toString(16)));
    const found = among(differing).map(({ name }) => `member ${name}: ${FOUND_BY_CHECK}`);
    if (found.length > 0) {
      // Otherwise the next tick would confirm it by hashes, which pauses a member of the source.
      this.#triedMs = performance.now();
      const earlier = this.#difference?.split('; ') ?? [];
      await this.#setDifference([...new Set([...earlier, ...found])].join('; '));
    } else if (this.hasDifference && among(equal).length === this.#inspectors.length) {
      await this.#setDifference(undefined);
      await this.#inspect();
    }
  }

  /** True for as long as the last comparison of all members is valid. */
  get #isProven(): boolean {
    if (this.#proven === undefined) return false;
    const { startedMs, endedMs } = this.#proven;
    const validMs = PROOF_VALID_MS + PROOF_VALID_FACTOR * (endedMs - startedMs);
    return endedMs > performance.now() - validMs && startedMs >= this.#checkable.sinceMs;
  }

  /** False while the members' linearizable reads would time out, or no longer reflect the source. */
  get #hasLeader(): boolean {
    const { leader, isWithholdingHeartbeats } = this.#parts.node;
    return (
      leader.isLeading &&
      leader.confirmed > 0 &&
      !leader.hasEndedReplication &&
      !isWithholdingHeartbeats
    );
  }

  get #following(): readonly MemberInspector[] {
    const { leader } = this.#parts.node;
    return this.#inspectors.filter(
      ({ member }) => this.#hasLeader && leader.isFollowing(member.id),
    );
  }

  async #tick(nowMs: number): Promise<void> {
    const { leader } = this.#parts.node;
    if (leader.hasEndedReplication) return;
    const checkable = this.#following;
    const names = checkable.map(({ name }) => name).join();
    const hasChanged = names !== this.#checkable.names;
    if (hasChanged) {
      this.#checkable = { names, sinceMs: nowMs };
      this.#initialResultMs = Math.min(this.#initialResultMs, nowMs + SETTLE_MS);
      for (const inspector of checkable) inspector.expire();
    }
    // Without a leader, the check matters only as a warning in a failover.
    if (checkable.length === 0 && !this.#parts.node.isWithholdingHeartbeats) return;
    const isSettling = this.#problems.length > 0 && nowMs - this.#checkable.sinceMs < SETTLE_MS;
    if (!(hasChanged || isSettling) && nowMs - this.#checkedMs <= CHECK_MS - TICK_MS) return;
    const reports = await this.#inspect();
    if (this.#parts.signal.aborted) return;
    const doAllApply =
      checkable.length === reports.length && reports.every(each => each.applyFailure === undefined);
    // The member that differed may have been seeded again.
    if (this.hasDifference && doAllApply && this.#triedMs < this.#checkable.sinceMs)
      await this.#comparePresent(checkable, 'hashes', this.#parts.signal);
    this.#reportLasting(performance.now());
  }

  /** Never rejects. The inspection reports a cluster that does not answer. */
  async #compareSample(): Promise<void> {
    const { signal } = this.#parts;
    const members = this.#following;
    if (members.length === 0 || this.#sourceFailure !== undefined) return;
    const checkable = this.#checkable;
    try {
      const comparing = this.samples.compare(members, this.#figures.leases);
      const difference = await orAborted(comparing, signal);
      const isValid = this.#hasLeader && checkable === this.#checkable;
      if (difference && isValid && !this.hasDifference) await this.#setDifference(difference);
    } catch (error) {
      this.#context.logger.debug({ reason: errorText(error) }, 'could not compare a sample');
    }
  }

  /** Returns a report for each member, and updates the problems and figures. Never rejects. */
  async #inspect(): Promise<readonly MemberReport[]> {
    const { node, signal } = this.#parts;
    const hasLeader = this.#hasLeader;
    const first = this.#inspectors.find(({ member }) => node.leader.isFollowing(member.id));
    const inspect = async (inspector: MemberInspector): Promise<MemberReport> => {
      const { name, member } = inspector;
      inspector.countsLeases = inspector === first;
      if (hasLeader && !node.leader.isFollowing(member.id))
        return { name, applyFailure: 'it is down, or waiting for a snapshot', isAbsent: true };
      return {
        ...(await inspector.inspect(hasLeader)),
        wantsSpaceAlarm: node.wantsSpaceAlarm(member.id),
      };
    };
    const before = hasLeader ? await this.#readSourceRevision() : undefined;
    // A request that starts after the session has closed its connections would delay the exit.
    if (signal.aborted)
      return this.#inspectors.map(({ name }) => ({
        name,
        applyFailure: 'replication has stopped',
      }));
    const reports = await Promise.all(this.#inspectors.map(inspect));
    const after = before && (await this.#readSourceRevision());
    // Reads that failed because the source was lost meanwhile say nothing about the standby.
    if (signal.aborted || hasLeader !== this.#hasLeader) return reports;
    this.#checkedMs = performance.now();
    this.#problems = [
      ...assessMembers(after === undefined ? excuseFailedReads(reports) : reports, 'majority'),
      ...(hasLeader ? this.#sourceProblems : []),
    ].toSorted(deniedAccessFirst);
    this.#updateFigures(reports, before);
    const difference = before && after && findRevisionDifference(reports, before, after);
    if (difference && !this.hasDifference && (await this.#confirmRevisions(difference)))
      await this.#setDifference(difference);
    if (hasLeader && this.#problems.length === 0) this.#initialResultMs = 0;
    return reports;
  }

  #confirmRevisions(difference: string): Promise<boolean> {
    const inspect = (inspector: MemberInspector): Promise<MemberReport> => {
      inspector.expire();
      return inspector.inspect(true);
    };
    return this.samples.confirmRevisions(difference, () =>
      Promise.all(this.#following.map(inspect)),
    );
  }

  #updateFigures(reports: readonly MemberReport[], before: number | undefined): void {
    const applying = reports.filter(({ applyFailure }) => applyFailure === undefined);
    const [latest] = applying.toSorted((a, b) => (b.revision ?? 0) - (a.revision ?? 0));
    const { revision, leases, databaseBytes, sourceRevision } = this.#figures;
    const quotas = reports.flatMap(({ quotaBytes }) => quotaBytes ?? []);
    this.#figures = {
      isSourceFull: applying.some(each => each.hasSpaceAlarm && each.accessFailure === undefined),
      hasWriteFence: applying.some(each => each.hasWriteFence && each.accessFailure === undefined),
      revision: latest?.revision ?? revision,
      leases: applying.find(report => report.leases !== undefined)?.leases ?? leases,
      watches: reports.reduce((sum, { watches = 0 }) => sum + watches, 0),
      databaseBytes: latest?.databaseBytes ?? databaseBytes,
      quotaBytes: quotas.length > 0 ? Math.min(...quotas) : undefined,
      sourceRevision: (latest && before) ?? sourceRevision,
    };
  }

  async #readSourceRevision(): Promise<number | undefined> {
    if (performance.now() < (this.#sourceFailure?.retryMs ?? 0)) return undefined;
    const { client, clusterId } = this.#parts.source;
    const readable = utf8ToByteString(this.#context.config.checkpointPrefix);
    try {
      const header = await readHeader(client, readable);
      if (header.clusterId !== clusterId) throw new Error(`${client.endpoint} is another cluster`);
      this.#sourceFailure = undefined;
      return header.revision;
    } catch (cause) {
      const error = toSyncerError(cause);
      const retryMs = error.code === 'SOURCE_UNAUTHORISED' ? performance.now() + LOGIN_RETRY_MS : 0;
      this.#sourceFailure = { error, retryMs };
      return undefined;
    }
  }

  get #sourceProblems(): readonly Problem[] {
    if (this.#sourceFailure === undefined) return [];
    const { code, message } = this.#sourceFailure.error;
    if (isSourceAccessDenied(code))
      return [
        { code, text: `the primary rejects etcd-syncer's login (${message})`, isBlocker: false },
      ];
    const text = `could not read the primary's revision to compare it (${message})`;
    return [{ code: 'STANDBY_UNCOMPARED', text, isBlocker: false }];
  }

  /** Updates the stored difference. Returns a problem if the comparison was not possible. */
  async #comparePresent(
    inspectors: readonly MemberInspector[],
    method: ProofMethod,
    signal: AbortSignal,
  ): Promise<readonly Problem[]> {
    const isComplete = inspectors.length === this.#inspectors.length;
    const startedMs = performance.now();
    this.#triedMs = startedMs;
    try {
      const difference = await (method === 'keys'
        ? this.#findByKeys(inspectors, AbortSignal.any([signal, this.#parts.signal]))
        : this.#findByHashes(inspectors));
      if (difference !== undefined) await this.#setDifference(difference);
      else if (isComplete && this.hasDifference) {
        await this.#setDifference(undefined);
        // Neither method covers the revisions that only the standby has.
        await this.#inspect();
      }
      if (isComplete) this.#proven = { startedMs, endedMs: performance.now() };
      return [];
    } catch (error) {
      const text = `could not compare the ${method} of primary and standby (${errorText(error)})`;
      this.#context.logger.info(text);
      // A known difference is a blocker already, and the likely reason.
      return this.hasDifference ? [] : [{ code: 'STANDBY_UNCOMPARED', text, isBlocker: true }];
    }
  }

  async #findByHashes(inspectors: readonly MemberInspector[]): Promise<string | undefined> {
    const members = inspectors.map(({ member }) => member);
    // A member applies no writes while it hashes, so it must not wait for its disk meanwhile.
    const skipPreload = (error: unknown): void =>
      this.#context.logger.info({ reason: errorText(error) }, 'could not preload a database');
    const difference = await this.#parts.hashes.findDifference(members, {
      beforeSource: member => this.#preloadSource(member).catch(skipPreload),
      beforeStandby: async member => {
        await inspectors[members.indexOf(member)]?.preloadDatabase().catch(skipPreload);
        await this.#awaitServing(member);
      },
    });
    // The hash is that of one member of the source, which may be the one that is disputed.
    if (difference !== undefined && this.samples.dispute)
      throw new Error(this.samples.dispute.text);
    return difference;
  }

  /** A member whose client port is unusable is compared by its hash with one whose keys were read. */
  async #findByKeys(
    inspectors: readonly MemberInspector[],
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { hashes } = this.#parts;
    const readable = inspectors.filter(({ client }) => client !== undefined);
    const others = inspectors.filter(each => !readable.includes(each));
    const [reference] = readable;
    if (reference === undefined) throw new Error('no client port of the standby is usable');
    using task = startTask("comparing the standby's keys with the primary's", 'keys');
    const pace = paceOf({ maxRate: 0, maxLoad: 1, isBehind: async () => false, signal });
    const onPage = (keys: number): void => task.advance(keys);
    const difference = await this.#readKeys({ members: readable, onPage, pace, signal });
    if (difference !== undefined) return difference;
    const catchUp = (member: Member): Promise<void> => this.#awaitServing(member);
    for (const { name, member } of others) {
      const disagreement = await hashes.findDisagreement([reference.member, member], catchUp);
      if (disagreement !== undefined) return `member ${name} has other data, since ${disagreement}`;
    }
    hashes.recordSuccess(inspectors.map(({ member }) => member));
    return undefined;
  }

  async #readKeys(
    options: Omit<AllKeysOptions, 'askPrimary' | 'poll'>,
  ): Promise<string | undefined> {
    const checkable = this.#checkable;
    const comparing = compareAllKeys({
      ...options,
      askPrimary: question => this.#parts.source.majority.voters.askInTurn(question),
      poll: (reason, vote) => this.samples.poll(reason, vote),
    });
    const difference = await orAborted(comparing, options.signal);
    if (difference !== undefined && !(this.#hasLeader && checkable === this.#checkable))
      throw new Error("the standby's members changed during the comparison");
    return difference;
  }

  async #awaitServing(member: Member): Promise<void> {
    await awaitServing(this.#context, this.#parts.standby, member, this.#parts.signal);
  }

  async #preloadSource(member: Member): Promise<void> {
    using ports = new ClientPorts(this.#context, {
      ...this.#parts.source,
      members: [member],
      isSource: true,
    });
    await tryEachPort(await ports.findFor(member), client => client.preloadDatabase());
  }

  async #setDifference(difference: string | undefined): Promise<void> {
    const { config, errors } = this.#context;
    const file = config.dataDir.standbyDiffers;
    this.#difference = difference;
    await (difference === undefined ? file.remove() : file.write(difference))
      .then(() => this.#parts.gate.shareFiles())
      .catch((error: unknown) => errors.report(toSyncerError(error)));
  }

  #withDifference(problems: readonly Problem[]): readonly Problem[] {
    const { itemDifference, dispute = this.#parts.hashes.dispute } = this.samples;
    const difference = this.#difference ?? itemDifference;
    if (difference === undefined) return dispute ? [dispute, ...problems] : problems;
    const text = `the standby's data differs from the primary's (${difference})`;
    return [{ code: 'STANDBY_DIFFERS', text, isBlocker: true }, ...problems];
  }

  #reportLasting(nowMs: number): void {
    const dueMs = new Map<ErrorCode, number>();
    for (const { code, text } of this.problems) {
      const atMs = dueMs.get(code) ?? this.#reportDueMs.get(code) ?? nowMs + REPORT_AFTER_MS;
      if (nowMs >= atMs) this.#context.errors.report(new SyncerError(code, text));
      dueMs.set(code, nowMs >= atMs ? Number.POSITIVE_INFINITY : atMs);
    }
    this.#reportDueMs = dueMs;
  }
}
