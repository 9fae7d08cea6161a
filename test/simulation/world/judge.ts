import type { ModelCluster } from '../etcd/cluster.ts';
import { ModelMember } from '../etcd/member.ts';
import { StoredFile } from '../machine/disk.ts';
import { clustersBehind } from './gateways.ts';
import type { Service } from './service.ts';
import type { World } from './world.ts';

/** The files in which etcd-syncer saves what it replaces. */
const SAVE_FILE = /\/(changes\.jsonl|snapshot\.db)$/;
const FAILBACK_FILE = /\/failback-[^/]+\/(changes\.jsonl|snapshot\.db)$/;

/** undefined for a key that does not exist. */
type Value = string | undefined;

export interface Write {
  readonly cluster: ModelCluster;
  /** No value is ever written twice. */
  readonly changes: ReadonlyMap<string, Value>;
}

/** The fields of `promote --json` that say what was lost. */
export interface LossReport {
  readonly revision: number;
  readonly complete?: boolean | undefined;
}

/**
 * Decides whether data was lost. It knows what the clients were told, and it reads the clusters and
 * the saved files as an operator could. It knows nothing about etcd-syncer's state.
 */
export class Judge {
  readonly #world: World;
  /** For each key, the last acknowledged value and any that were sent later. One must exist somewhere. */
  readonly #owed = new Map<string, Set<string>>();
  /** For each key, what the primary may have. undefined from a loss until the next acknowledgement. */
  #expected: Map<string, Set<Value>> | undefined = new Map();
  /** The keys with a write that may still take effect. */
  readonly #unsettled = new Set<string>();
  /** The primary's acknowledgements since it last lost data, by key. */
  readonly #acknowledged = new Map<string, { readonly value: Value; readonly revision: number }>();
  /** The writes in flight that were sent since then. */
  readonly #current = new Set<Write>();
  /** The keys that clients have written at the standby, where replication does not have to remove them. */
  readonly #strays = new Set<string>();
  /** The keys that rehearsals have written, which must never reach production. */
  readonly #tested = new Set<string>();

  /** False while the primary has writes that a promotion's report cannot know of. */
  #isReportBinding = true;
  #standbyReplacedMs = -Infinity;
  #owesStrays = true;
  #hasClusterLostData = false;
  /** The gateways that have led to the primary; undefined while they may have a reason to leave it. */
  #settledGateways: Set<Service> | undefined;
  /** What has been destroyed since clients moved; undefined once the pair has replicated again. */
  #lostSinceMove: Set<'primary' | 'directory'> | undefined;
  /** The cluster whose writes etcd-syncer has stopped although the applications use it. */
  #wronglyStopped: string | undefined;

  constructor(world: World) {
    this.#world = world;
    world.listeners.add((event, host) => {
      if (event === 'alarm requested' && host instanceof ModelMember) this.#stopped(host.cluster);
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
      if (value === undefined) this.#owed.delete(key);
      else this.#owed.get(key)?.add(value);
    }
  }

  acknowledged(write: Write, revision: number): void {
    const isCurrent = this.#current.delete(write);
    for (const [key, value] of write.changes) {
      this.#unsettled.delete(key);
      // The cluster may have been destroyed while the response was on its way.
      const isOwed = this.#owesStrays || !this.#strays.has(key);
      if (isOwed && value !== undefined && this.#hasCopy(key, value))
        this.#owed.set(key, new Set([value]));
      if (!isCurrent) this.#expected?.delete(key);
      else this.#expected?.set(key, new Set([value]));
      if (isCurrent) this.#acknowledged.set(key, { value, revision });
    }
    // The primary has applied everything that it had before this write.
    if (isCurrent) this.#expected ??= this.#readPrimary();
  }

  tested(key: string): void {
    this.#tested.add(key);
  }

  /** The operator has accepted a rehearsal's data. */
  acceptTestWrites(): void {
    this.#tested.clear();
  }

  /** A merged standby keeps a key that may be another client's, and the promotion's report names it. */
  acceptNamedTestWrites(report: string): void {
    for (const key of this.#tested) if (report.includes(`"${key}\\"`)) this.#tested.delete(key);
  }

  /** The operator has asked for a command that is known to discard what clients wrote at the standby. */
  giveUpStrays(): void {
    this.#owesStrays = false;
    for (const key of this.#strays) this.#owed.delete(key);
  }

  /** Throws if the last copy of a write is gone, or if something other than a client has changed the primary. */
  verify(): void {
    if (this.#wronglyStopped) throw new Error(`${this.#wronglyStopped} was stopped while in use`);
    for (const [key, values] of this.#owed)
      if (![...values].some(value => this.#hasCopy(key, value)))
        throw new Error(`the last copy of ${key} is gone`);
    const { primary } = this.#world;
    // A member that has restarted may be behind its own log.
    if (primary.leader?.requests.hasPublished !== true) return;
    if (this.mayHaveLostRoles) this.forgetPrimary();
    const data = this.#world.dataOf(this.#world.stateOf(primary));
    for (const key of this.#tested)
      if (data.has(key)) throw new Error(`the primary has ${key} from a rehearsal`);
    for (const [key, values] of this.#expected ?? [])
      if (!(this.#unsettled.has(key) || values.has(data.get(key))))
        throw new Error(`the primary has ${key}=${data.get(key)} instead of ${[...values]}`);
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
    const { corrupt } = this.#world;
    for (const member of corrupt) if (member.cluster === cluster) corrupt.delete(member);
    const saved = this.#savedByFailback();
    accident();
    // A failback continues although its save is lost. Losing it a moment later would lose the same writes.
    const stillSaved = this.#savedByFailback();
    for (const key of saved) if (!stillSaved.has(key)) this.#owed.delete(key);
    // A standby may go back to another history, whose revisions mean something else.
    if (cluster !== undefined && this.#hasClusterLostData) this.#isReportBinding = false;
    this.#hasClusterLostData ||= cluster !== undefined;
    if (cluster !== undefined) this.rolesMayChange();
    if (cluster === this.#world.primary) this.#lostSinceMove?.add('primary');
    if (cluster === undefined || this.#world.lostSite) this.#lostSinceMove?.add('directory');
    for (const [key, values] of this.#owed)
      if (![...values].some(value => this.#hasCopy(key, value))) this.#owed.delete(key);
    if (cluster === this.#world.standby) this.#standbyReplacedMs = this.#world.now;
    if (cluster !== this.#world.primary) return;
    this.forgetPrimary();
    this.#isReportBinding = false;
  }

  /** Clients return to the primary, although the standby may have been promoted. */
  abandonedPromotion(): void {
    this.#isReportBinding = false;
  }

  moved(): void {
    this.#lostSinceMove = new Set();
    this.#settledGateways = new Set();
  }

  recovered(): void {
    this.#lostSinceMove = undefined;
    this.rolesAreSettled();
    this.#isReportBinding = true;
  }

  /** Call this when the primary's data has rightly changed without a client. */
  forgetPrimary(): void {
    this.#expected = undefined;
    this.#acknowledged.clear();
    this.#current.clear();
  }

  /** Call this before clients move to a standby that `promote` has reported on. */
  failedOver({ revision, complete }: LossReport, startMs: number): void {
    if (this.#standbyReplacedMs >= startMs) this.forgetPrimary();
    const world = this.#world;
    const data = world.dataOf(world.stateOf(world.standby));
    for (const [key, write] of this.#acknowledged) {
      const isPromised = this.#isReportBinding && (complete === true || write.revision <= revision);
      const mayStay = write.value === undefined && this.#mayKeepKeys;
      if (isPromised && !(mayStay || this.#unsettled.has(key)) && data.get(key) !== write.value)
        throw new Error(`the failover has lost ${key}, which its report says it has`);
    }
    this.forgetPrimary();
  }

  /** Revisions are those of one cluster. */
  switchedOver(startMs: number, isForced = false): void {
    // --force takes the standby's data, whatever has become of the primary's.
    if (isForced || this.#standbyReplacedMs >= startMs) this.forgetPrimary();
    this.#acknowledged.clear();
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
          return `${name} has ${key}=${data.get(key)}, and the primary ${expected.get(key)}`;
      }
      if (world.setup.mode === 'replica' && state.store.revision !== primary.store.revision)
        return `${name} is at revision ${state.store.revision}, and the primary at ${primary.store.revision}`;
    }
    return undefined;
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
    const { members } = this.#world;
    if (members.some(({ state }) => state.store.get(key)?.value === value)) return true;
    // A member that has restarted applies its log again.
    const pending = members.flatMap(({ log, applied }) =>
      log.slice(Math.max(applied, log.base.index)),
    );
    if (pending.some(({ data }) => Buffer.from(data).includes(value))) return true;
    return this.#isSaved(value, SAVE_FILE);
  }

  /** Returns the keys of the owed writes that a failback has saved, and that the primary lacks. */
  #savedByFailback(): Set<string> {
    const { store } = this.#world.stateOf(this.#world.primary);
    const isSaved = ([key, values]: [string, Set<string>]): boolean =>
      [...values].some(
        value => store.get(key)?.value !== value && this.#isSaved(value, FAILBACK_FILE),
      );
    return new Set([...this.#owed].filter(isSaved).map(([key]) => key));
  }

  #isSaved(value: string, files: RegExp): boolean {
    const { machines, console } = this.#world;
    const forms = [value, Buffer.from(value).toString('base64')];
    return [...machines, console].some(({ disk }) =>
      [...disk.entries].some(
        ([path, file]) =>
          file instanceof StoredFile &&
          files.test(path) &&
          forms.some(form => file.contents.includes(form)),
      ),
    );
  }
}
