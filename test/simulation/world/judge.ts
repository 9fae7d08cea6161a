import type { ModelCluster } from '../etcd/cluster.ts';
import { ModelMember } from '../etcd/member.ts';
import { isInCluster, isOfFailback, isSaved } from './copies.ts';
import { clustersBehind } from './gateways.ts';
import { type Receipt, shown, type Value, type Write } from './ledger.ts';
import { Process } from './process.ts';
import { AccessRules } from './promises/access.ts';
import { LaterWrites } from './promises/later-writes.ts';
import { NewerData } from './promises/newer-data.ts';
import { OnePrimary } from './promises/one-primary.ts';
import type { Service } from './service.ts';
import type { World } from './world.ts';

/** The fields of `promote --json` that say what was lost. */
export interface LossReport {
  readonly revision: number;
  readonly complete?: boolean | undefined;
}

/**
 * Decides whether data was lost. It knows what the clients were told, and it reads the clusters and
 * the saved files as an operator could. It knows nothing about etcd-syncer's state. It also tells the
 * rules in `promises/` what happens.
 */
export class Judge {
  readonly access: AccessRules;
  readonly #world: World;
  readonly #laterWrites: LaterWrites;
  readonly #newerData: NewerData;
  readonly #onePrimary: OnePrimary;
  /** The write that has introduced each value. */
  readonly #origins = new Map<string, Write>();
  /** For each key, the last acknowledged value and any that were sent later. One must exist somewhere. */
  readonly #owed = new Map<string, Set<string>>();
  /** For each key, what the primary may have. undefined from a loss until the next acknowledgement. */
  #expected: Map<string, Set<Value>> | undefined = new Map();
  /** The keys with a write that may still take effect. */
  readonly #unsettled = new Set<string>();
  /** The primary's acknowledgements since it last lost data, by key. */
  readonly #acknowledged = new Map<string, Receipt>();
  /** The writes in flight that were sent since then. */
  readonly #current = new Set<Write>();
  /** The keys that clients have written at the standby, where replication does not have to remove them. */
  readonly #strays = new Set<string>();
  /** The keys that rehearsals have written, which must never reach production. */
  readonly #tested = new Set<string>();
  /** Those that went to a standby which had lost the rehearsal's records. Only a data directory knows of them. */
  readonly #unmarked = new Set<string>();
  /** Those of which a data directory no longer knows either, so that a save holds them as a client's. */
  readonly #unrecognizable = new Set<string>();

  /** False while the primary has writes that a promotion's report cannot know of. */
  #isReportBinding = true;
  #standbyReplacedMs = -Infinity;
  #rehearsalRequestedMs = Infinity;
  /** Until `rehearse --end`, a write at the standby counts as the test's, which a failover may discard. */
  #isRehearsing = false;
  /** How many runs of `undo --saved` are changing the primary. */
  #putBacks = 0;
  #hasClusterLostData = false;
  /** The gateways that have led to the primary; undefined while they may have a reason to leave it. */
  #settledGateways: Set<Service> | undefined;
  /** What has been destroyed since clients moved; undefined once the pair has replicated again. */
  #lostSinceMove: Set<'primary' | 'directory'> | undefined;
  /** The cluster whose writes etcd-syncer has stopped although the applications use it. */
  #wronglyStopped: string | undefined;

  constructor(world: World) {
    this.access = new AccessRules(world);
    this.#world = world;
    this.#laterWrites = new LaterWrites(world);
    this.#newerData = new NewerData(world);
    this.#onePrimary = new OnePrimary(world);
    world.listeners.add((event, host) => {
      if (event === 'alarm requested' && host instanceof ModelMember) this.#stopped(host.cluster);
      if (event === 'command started' && host instanceof Process) this.#commanded(host.args);
    });
  }

  /** True if neither a cluster nor a data directory has to show that the clients have moved. */
  get mayHaveLostRoles(): boolean {
    return this.#lostSinceMove?.size === 2;
  }

  sent(write: Write): void {
    const isAtPrimary = write.cluster === this.#world.primary;
    if (isAtPrimary) this.#current.add(write);
    for (const [key, value] of write.changes) {
      this.#unsettled.add(key);
      if (!isAtPrimary) this.#strays.add(key);
      this.#laterWrites.sent(key);
      this.#newerData.sent(key);
      if (value && !this.#origins.has(value)) this.#origins.set(value, write);
      // A copy of a value that is set back may be that of the earlier write, which is not owed.
      if (this.#introduces(write, value)) this.#owed.get(key)?.add(value);
      else if (value === undefined || !this.#owed.get(key)?.has(value)) this.#owed.delete(key);
    }
  }

  acknowledged(write: Write, revision: number): void {
    const isCurrent = this.#current.delete(write);
    for (const [key, value] of write.changes) {
      this.#unsettled.delete(key);
      // The cluster may have been destroyed while the response was on its way.
      const isOwed = !this.#isRehearsing || !this.#strays.has(key);
      if (isOwed && this.#introduces(write, value) && this.#hasCopy(key, value))
        this.#owed.set(key, new Set([value]));
      if (!isCurrent) this.#expected?.delete(key);
      else this.#expected?.set(key, new Set([value]));
      if (!isCurrent) continue;
      const receipt = { value, revision, sentMs: write.sentMs, acknowledgedMs: this.#world.now };
      this.#acknowledged.set(key, receipt);
      this.#laterWrites.acknowledged(key, receipt);
    }
    // The primary has applied everything that it had before this write.
    if (isCurrent && this.#putBacks === 0) this.#expected ??= this.#readPrimary();
  }

  /** Runs `undo --saved --apply`, which may change any key but those that clients have written since. */
  async puttingBack<T>(command: () => Promise<T>): Promise<T> {
    this.#expected = undefined;
    for (const key of this.#unrecognizable) this.#tested.delete(key);
    this.#putBacks += 1;
    const result = await this.#laterWrites.verifyAcross(command);
    this.#putBacks -= 1;
    for (const [key, { value }] of this.#acknowledged)
      if (value === undefined) this.#acknowledged.delete(key);
    return result;
  }

  rehearsalBegan(): void {
    this.#isRehearsing = true;
    this.#newerData.rehearsalBegan();
  }

  tested(key: string): void {
    this.#tested.add(key);
    if (this.#standbyReplacedMs >= this.#rehearsalRequestedMs) this.#unmarked.add(key);
  }

  /** The operator has accepted a rehearsal's data. */
  acceptTestWrites(): void {
    this.#tested.clear();
  }

  /** A merged standby keeps a key that may be another client's, and the promotion's report names it. */
  acceptNamedTestWrites(report: string): void {
    for (const key of this.#tested) if (report.includes(`"${key}\\"`)) this.#tested.delete(key);
  }

  /** The operator accepts what a merged standby has kept. Any other must have removed the test's keys. */
  confirmCleanup(): void {
    if (this.#mayKeepKeys) this.acceptTestWrites();
  }

  /** Throws if the last copy of a write is gone, or if something other than a client has changed the primary. */
  verify(): void {
    if (this.#wronglyStopped) throw new Error(`${this.#wronglyStopped} was stopped while in use`);
    this.access.verify();
    for (const [key, values] of this.#owed)
      if (![...values].some(value => this.#hasCopy(key, value)))
        throw new Error(`the last copy of ${shown(key)} is gone`);
    const { primary } = this.#world;
    // A member that has restarted may be behind its own log.
    if (primary.leader?.requests.hasPublished !== true) return;
    if (this.mayHaveLostRoles) this.forgetPrimary();
    const data = this.#world.dataOf(this.#world.stateOf(primary));
    for (const key of this.#tested)
      if (data.has(key)) throw new Error(`the primary has ${key} from a rehearsal`);
    for (const [key, values] of this.#expected ?? [])
      if (!(this.#unsettled.has(key) || values.has(data.get(key))))
        throw new Error(
          `the primary has ${shown(key)}=${shown(data.get(key))} instead of ${[...values].map(shown)}`,
        );
  }

  rolesMayChange(): void {
    this.#settledGateways = undefined;
  }

  rolesAreSettled(): void {
    this.#settledGateways ??= new Set();
  }

  /** Throws if a gateway has left the primary for the other cluster. */
  verifyGateways(): void {
    const world = this.#world;
    for (const gateway of world.gateways) {
      const names = clustersBehind(world, gateway);
      if (names.includes(world.standby.name) && this.#settledGateways?.has(gateway))
        throw new Error(`${gateway.name} has gone back to ${world.standby.name}`);
      if (names.includes(world.primary.name)) this.#settledGateways?.add(gateway);
    }
  }

  /** Throws if a gateway holds back the clients of a primary to which it has already led them. */
  held(gateway: Service): void {
    if (this.#settledGateways?.has(gateway))
      throw new Error(`${gateway.name} holds the clients of a primary that is in use`);
  }

  /** Throws if the status reports a restore that has not happened. Its remedy would overwrite a correct standby. */
  diagnosed(code: string | undefined): void {
    const isPossible = this.#hasClusterLostData || this.#world.counts.has('member lacks writes');
    if (['SOURCE_HISTORY_DIVERGED', 'STANDBY_DIFFERS'].includes(code ?? '') && !isPossible)
      throw new Error(`a false ${code}`);
  }

  /** Runs an accident. Only a write whose every copy the accident itself destroys counts as lost. */
  destroy(cluster: ModelCluster | undefined, accident: () => void): void {
    this.verify();
    const saved = this.#savedByFailback();
    this.access.destroy(cluster, accident);
    const { corrupt } = this.#world;
    for (const member of corrupt) if (member.cluster === cluster) corrupt.delete(member);
    // A failback continues although its save is lost. Losing it a moment later would lose the same writes.
    const stillSaved = this.#savedByFailback();
    for (const key of saved) if (!stillSaved.has(key)) this.#owed.delete(key);
    // A standby may go back to another history, whose revisions mean something else.
    if (cluster !== undefined && this.#hasClusterLostData) this.#isReportBinding = false;
    this.#hasClusterLostData ||= cluster !== undefined;
    if (cluster !== undefined) this.rolesMayChange();
    if (cluster === undefined) this.#directoryEmptied();
    if (cluster === this.#world.primary) this.#lostSinceMove?.add('primary');
    if (cluster === undefined || this.#world.lostSite) this.#lostSinceMove?.add('directory');
    for (const [key, values] of this.#owed)
      if (![...values].some(value => this.#hasCopy(key, value))) this.#owed.delete(key);
    if (cluster === this.#world.standby) this.#standbyReplacedMs = this.#world.now;
    if (cluster !== this.#world.primary || this.#world.lostSite) this.#newerData.forget();
    else this.#newerData.primaryLostData(this.#lastWrites());
    if (cluster !== this.#world.primary) return;
    this.forgetPrimary();
    this.#isReportBinding = false;
  }

  /** Clients return to the primary, although the standby may have been promoted. */
  abandonedPromotion(): void {
    this.#isReportBinding = false;
  }

  moved(): void {
    this.#newerData.forget();
    this.#lostSinceMove = new Set();
    this.#settledGateways = new Set();
  }

  recovered(): void {
    this.#newerData.verify();
    this.#onePrimary.recovered();
    this.#lostSinceMove = undefined;
    this.rolesAreSettled();
    this.#isReportBinding = true;
  }

  /** Call this when the primary's data has rightly changed without a client. */
  forgetPrimary(): void {
    this.#forgetPrimaryBut(new Set());
  }

  /**
   * Call this before clients move to a standby that `promote` has reported on.
   *
   * @param startMs of the command
   * @param firstStartMs of an earlier attempt, whose result the report may repeat
   */
  failedOver({ revision, complete }: LossReport, startMs: number, firstStartMs = startMs): void {
    if (this.#standbyReplacedMs >= startMs) this.forgetPrimary();
    const world = this.#world;
    const data = world.dataOf(world.stateOf(world.standby));
    const promised = new Set<string>();
    // A watch may have followed a member that lacks writes, and whose revisions are therefore its own.
    const reached = world.setup.source === 'watch' && world.corrupt.size > 0 ? 0 : revision;
    for (const [key, write] of this.#isReportBinding ? this.#acknowledged : []) {
      // A report cannot know of the writes that follow the end of replication.
      const isCovered = complete === true && write.acknowledgedMs <= firstStartMs;
      const mayStay = write.value === undefined && this.#mayKeepKeys;
      if (!(isCovered || write.revision <= reached) || mayStay || this.#unsettled.has(key))
        continue;
      if (data.get(key) !== write.value)
        throw new Error(`the failover has lost ${shown(key)}, which its report says it has`);
      promised.add(key);
    }
    this.#forgetPrimaryBut(promised);
  }

  /** Revisions are those of one cluster. */
  switchedOver(startMs: number, isForced = false): void {
    // --force takes the standby's data, whatever has become of the primary's.
    if (isForced || this.#standbyReplacedMs >= startMs) this.forgetPrimary();
    this.#acknowledged.clear();
    this.#laterWrites.keepOnly(() => true);
  }

  /** Returns a difference between the primary and a member of the standby. */
  findDifference(): string | undefined {
    const world = this.#world;
    const primary = world.stateOf(world.primary);
    const expected = world.dataOf(primary);
    for (const { name, state } of world.standby.members) {
      const data = world.dataOf(state);
      for (const key of new Set([...expected.keys(), ...data.keys()])) {
        const isIgnored = (this.#mayKeepKeys || this.#strays.has(key)) && !expected.has(key);
        if (!isIgnored && data.get(key) !== expected.get(key))
          return `${name} has ${shown(key)}=${shown(data.get(key))}, and the primary ${shown(expected.get(key))}`;
      }
      if (world.setup.mode === 'replica' && state.store.revision !== primary.store.revision)
        return `${name} is at revision ${state.store.revision}, and the primary at ${primary.store.revision}`;
    }
    return this.access.findDifference();
  }

  #commanded(args: readonly string[]): void {
    if (args.includes('--dry-run') || args.includes('--confirm-cleanup')) return;
    if (args[0] === 'rehearse' && args.includes('--end')) this.#isRehearsing = false;
    else if (args[0] === 'rehearse') this.#rehearsalRequestedMs = this.#world.now;
    if (args[0] === 'reset') this.#directoryEmptied();
    this.#newerData.commanded(args);
    this.#onePrimary.commanded(args);
  }

  #directoryEmptied(): void {
    for (const key of this.#unmarked) this.#unrecognizable.add(key);
  }

  #forgetPrimaryBut(keys: ReadonlySet<string>): void {
    this.#expected = undefined;
    this.#acknowledged.clear();
    this.#current.clear();
    this.#laterWrites.keepOnly(key => keys.has(key));
  }

  /** True if a copy of the value is a copy of this write. */
  #introduces(write: Write, value: Value): value is string {
    return value !== undefined && this.#origins.get(value) === write;
  }

  /** Returns the primary's acknowledgements of the writes that are their keys' last, and have a value of their own. */
  #lastWrites(): Map<string, Receipt> {
    const isOwn = ([key, { value, sentMs }]: [string, Receipt]): boolean =>
      !this.#unsettled.has(key) && this.#origins.get(value ?? '')?.sentMs === sentMs;
    return new Map([...this.#acknowledged].filter(isOwn));
  }

  /** After a promotion that the applications have missed, a stray write looks as if they had moved. */
  #stopped(cluster: ModelCluster): void {
    const isAmbiguous =
      this.#strays.size > 0 && cluster.members.every(each => each.incarnation > 0);
    if (cluster === this.#world.primary && !isAmbiguous) this.#wronglyStopped = cluster.name;
  }

  /** With --on-nonempty=merge, a key stays at the standby if its deletion was missed. */
  get #mayKeepKeys(): boolean {
    const { counts, setup } = this.#world;
    // A resync that finds only a copier's checkpoint continues with its policy, and the status says so.
    return counts.has('option merge') || (setup.copier === 'merged' && counts.has('resync: 0'));
  }

  #readPrimary(): Map<string, Set<Value>> {
    const data = this.#world.dataOf(this.#world.stateOf(this.#world.primary));
    const owned = [...data].filter(([key]) => !/\/(leased|copied)\//.test(key));
    return new Map(owned.map(([key, value]) => [key, new Set([value])]));
  }

  #hasCopy(key: string, value: string): boolean {
    return isInCluster(this.#world, key, value) || isSaved(this.#world, value);
  }

  /** Returns the keys of the owed writes that a failback has saved, and that the primary lacks. */
  #savedByFailback(): Set<string> {
    const { store } = this.#world.stateOf(this.#world.primary);
    const isOnlySaved = ([key, values]: [string, Set<string>]): boolean =>
      [...values].some(
        value => store.get(key)?.value !== value && isSaved(this.#world, value, isOfFailback),
      );
    return new Set([...this.#owed].filter(isOnlySaved).map(([key]) => key));
  }
}
