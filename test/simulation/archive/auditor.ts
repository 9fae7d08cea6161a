import { inspect } from 'node:util';
import { required } from '../../../src/base/util/required.ts';
import type { ArchiveStatus, Period } from '../../../src/history/archive/status.ts';
import { recipientOf } from '../edge/age.ts';
import type { AppliedState } from '../etcd/applied-state.ts';
import { decodeDatabase } from '../etcd/database.ts';
import { ALL_KEYS } from '../etcd/store/store.ts';
import { StoredFile } from '../machine/disk.ts';
import { shown, type Value } from '../world/ledger.ts';
import type { Outcome } from '../world/process.ts';
import { Service } from '../world/service.ts';
import { APP_PREFIX, ARCHIVE_URL, type ArchiveSetup } from '../world/setup.ts';
import type { World } from '../world/world.ts';
import { Chronicle, revisionOf, type Version } from './chronicle.ts';
import { findClearText } from './clear-text.ts';
import { StoreServer } from './store-server.ts';

const IDENTITY = 'AGE-SECRET-KEY-1AUDITOR';
const IDENTITY_FILE = '/key.txt';
const OUT = '/restored.db';
/** While the newest timeline has no base, the operator has to ask for the one before it. */
const LACKS_BASE = /has no base.*add (--timeline=\d+)/s;
const POLL_MS = 7_000;
/** How much older than its time a restored state may be: a write has the time of its arrival. */
const CALM_LAG_MS = 150;
/** A fault may delay that arrival. Only a silence of 3 s counts as an outage. */
const LAG_MS = 3_000 + CALM_LAG_MS;
/** A recovery has seen a healthy archive for this long before it asks for an audit. */
const CALM_MS = 12_000;
/** How much newer a restored state may be. */
const LEAD_MS = 1_000;
/** How many earlier figures for the loss one audit tries. */
const SAMPLES = 2;

/** A status's figure for the loss, with the bucket as it was then. */
interface LossClaim {
  readonly url: string;
  /** By the true clock, the moment up to which that bucket must have every write. */
  readonly reachesMs: number;
}

interface Restored {
  readonly what: string;
  readonly clusterId: string;
  readonly timeline: number;
  readonly state: AppliedState;
  /** When the state has begun, according to the archive; Infinity if it does not say. */
  readonly arrivalMs: number;
}

/**
 * Collects what `status` claims about the archive, and restores that on a machine which has only the
 * URL and the key. It knows nothing about the archive's format.
 */
export class Auditor {
  readonly store: StoreServer;
  readonly #world: World;
  readonly #retentionMs: number;
  readonly #isSampled: boolean;
  readonly #chronicle: Chronicle;
  readonly #machine: Service;
  /** For each timeline, the widest span that has been claimed. */
  readonly #periods = new Map<number, Period>();
  readonly #losses: LossClaim[] = [];
  /** The spans of true time that had no faults. */
  readonly #calm: (readonly [fromMs: number, untilMs: number])[] = [];
  /** The errors that the services' clocks have had, and 0. */
  readonly #clockErrors = [0];
  /** The keys of rehearsals that the operator has accepted at the primary. */
  readonly #accepted = new Set<string>();

  constructor(
    world: World,
    { isLocked, retentionSeconds, hasStandby, isSampled = false }: ArchiveSetup,
  ) {
    this.#world = world;
    this.#isSampled = isSampled;
    this.#retentionMs = 1_000 * retentionSeconds || Infinity;
    this.store = new StoreServer(world, isLocked);
    this.#chronicle = new Chronicle(world);
    this.#machine = new Service(world, 'auditor', undefined, { 'data-dir': undefined });
    this.#machine.isUp = true;
    this.#machine.disk.put(IDENTITY_FILE, IDENTITY);
    this.#machine.disk.entries.set('/tmp', 'directory');
    for (const { options } of world.services)
      Object.assign(options, {
        archive: ARCHIVE_URL,
        'archive-recipient': [recipientOf(IDENTITY)],
        'archive-retention': `${retentionSeconds}s`,
      });
    world.onLog = (text, fields) => {
      // A pair's own messages may name a key.
      if (hasStandby && !/archive/i.test(text)) return;
      const clear = findClearText(`${text} ${inspect(fields)}`);
      if (clear !== undefined) world.network.scheduler.stop(new Error(`"${text}" logs ${clear}`));
    };
    world.console.every(POLL_MS, () => {
      for (const service of world.services) if (service.running?.isUp) void this.poll(service);
    });
  }

  /** Returns what a service says about the archive, and holds it to that. */
  async poll(service: Service): Promise<ArchiveStatus | undefined> {
    const askedMs = this.#world.trueMs;
    const { exitCode, stdout } = await service.run(['status', '--json']);
    const status: ArchiveStatus | undefined =
      exitCode === 0 ? JSON.parse(stdout).archive : undefined;
    if (status === undefined) return undefined;
    this.#world.log(service, `archive: ${JSON.stringify(status)}`);
    for (const period of status.periods ?? []) this.#claim(period);
    if (status.loss_seconds !== undefined)
      this.#losses.push({
        url: this.store.copy(),
        reachesMs: askedMs - 1_000 * status.loss_seconds,
      });
    return status;
  }

  /** For a script that has destroyed objects, once the service can know of that. */
  forgetClaims(): void {
    this.#periods.clear();
    this.#losses.length = 0;
  }

  /** A time in the archive may be off by that much from now on. */
  setClock(service: Service, errorMs: number): void {
    service.clockErrorMs = errorMs;
    this.#clockErrors.push(errorMs);
  }

  /** Tries the key as soon as there is a base. The status has a warning until then. */
  async confirmKey(): Promise<void> {
    const args = ['restore', '--out=/first.db'];
    while ((await this.run(args)).exitCode !== 0) await this.#world.sleep(POLL_MS);
  }

  /** Runs a command that reads the archive. */
  run(args: readonly string[], url = ARCHIVE_URL): Promise<Outcome> {
    return this.#machine.run([...args, `--archive=${url}`, `--archive-identity=${IDENTITY_FILE}`]);
  }

  /** Throws unless the archive has what has been claimed. */
  async audit(): Promise<void> {
    const { dice, trueMs } = this.#world;
    // A script's faults may outlast a recovery.
    if (!this.#isSampled) this.#calm.push([trueMs - CALM_MS, trueMs]);
    const url = this.store.copy();
    for (const period of [...this.#periods.values()])
      await this.#verifyPeriod(url, period, trueMs - this.#retentionMs + this.#spread.behindMs);
    const losses = this.#losses.splice(0);
    for (const claim of [...losses.splice(-1), ...dice.shuffled(losses).slice(0, SAMPLES)])
      await this.#verifyLoss(claim);
    this.#world.note('archive audited');
  }

  /** Returns the revision that a restore without a target gives now; 0 unless it is the primary's. */
  async newestRevision(): Promise<number> {
    const outcome = await this.#restore(this.store.copy(), []);
    if (LACKS_BASE.test(outcome.stderr)) return 0;
    const restored = await this.#read([], outcome);
    const { cluster, era } = this.#match(restored, -Infinity, Infinity);
    const { primary } = this.#world;
    return cluster === primary && era === primary.era ? restored.state.store.revision : 0;
  }

  get #spread(): { readonly aheadMs: number; readonly behindMs: number } {
    return { aheadMs: Math.max(...this.#clockErrors), behindMs: -Math.min(...this.#clockErrors) };
  }

  #claim(period: Period): void {
    const known = this.#periods.get(period.timeline) ?? period;
    if (known.cluster_id !== period.cluster_id)
      throw new Error(`timeline ${period.timeline} has been claimed for two clusters`);
    const widest = known.from <= period.from ? known : period;
    this.#periods.set(period.timeline, {
      ...widest,
      to: known.to > period.to ? known.to : period.to,
    });
  }

  /** Restores each state that a time selects, and then each other revision. */
  async #verifyPeriod(url: string, period: Period, oldestMs: number): Promise<void> {
    const [fromMs, toMs] = [Math.max(Date.parse(period.from), oldestMs), Date.parse(period.to)];
    if (fromMs > toMs) return;
    // The program refuses times that the future of a wrong clock has left.
    const timed =
      toMs > this.#world.trueMs ? [] : await this.#verifyTimes(url, period, fromMs, toMs);
    const last = timed[0] ?? (await this.#verifyRevision(url, period, 'latest'));
    const byRevision = new Map([last, ...timed].map(each => [revisionOf(each), each]));
    const retained = Math.max(
      period.from_revision,
      this.#chronicle.revisionAt(last, oldestMs + LEAD_MS),
    );
    let first = last;
    const highest = this.#isSampled ? Math.min(retained, revisionOf(last)) : revisionOf(last);
    for (let revision = highest; revision >= retained; revision -= 1)
      first = byRevision.get(revision) ?? (await this.#verifyRevision(url, period, revision));
    await this.#verifyWrites(url, period, first, last);
  }

  /**
   * Goes back from one state to the next. A restore says when its state has begun, so the millisecond
   * before that selects the previous one, at its oldest. Returns this timeline's versions, newest first.
   */
  async #verifyTimes(
    url: string,
    period: Period,
    fromMs: number,
    toMs: number,
  ): Promise<Version[]> {
    const at = (timeMs: number): string[] => [`--time=${new Date(timeMs).toISOString()}`];
    const versions: Version[] = [];
    for (let [timeMs, nextMs] = [Infinity, toMs]; timeMs > fromMs;) {
      timeMs = Math.max(nextMs, fromMs);
      const outcome = await this.#restore(url, at(timeMs));
      // The service has the writes of its outages, but not their times.
      const nearest = /not their times.*can be restored: (.+)\.$/m.exec(outcome.stderr)?.[1];
      if (nearest !== undefined) {
        this.#world.note('time refused in an outage');
        const times = nearest.split(' and ').map(Date.parse);
        for (const each of times) await this.#mustRestore(url, at(each));
        nextMs = times.find(each => each < timeMs) ?? fromMs;
        continue;
      }
      const restored = await this.#read(at(timeMs), outcome);
      const beganMs = Math.min(restored.arrivalMs, timeMs);
      const { aheadMs, behindMs } = this.#spread;
      const isCalm = this.#calm.some(([start, end]) => start <= timeMs && timeMs < end);
      const lagMs = isCalm ? CALM_LAG_MS : LAG_MS;
      const [earliestMs, latestMs] = [timeMs - aheadMs - lagMs, beganMs + behindMs + LEAD_MS];
      const version = this.#match(restored, earliestMs, latestMs, period.source);
      // Where one timeline continues another, either may give the moment that they share.
      if (restored.timeline === period.timeline) versions.push(version);
      // A base may not know when its last entry arrived, so the chronicle gives the step.
      nextMs =
        (restored.arrivalMs <= timeMs ? beganMs : timeMs - Math.abs(timeMs - version.fromMs)) - 1;
      if (this.#isSampled) nextMs -= this.#world.dice.roll(toMs - fromMs + 1);
    }
    return versions;
  }

  async #verifyRevision(
    url: string,
    period: Period,
    revision: number | 'latest',
  ): Promise<Version> {
    const restored = await this.#mustRestore(url, [
      `--timeline=${period.timeline}`,
      `--revision=${revision}`,
    ]);
    const version = this.#match(restored, -Infinity, Infinity, period.source);
    if (revision === 'latest' || revision === revisionOf(version)) return version;
    throw new Error(`${restored.what} gives revision ${revisionOf(version)}`);
  }

  async #verifyWrites(url: string, period: Period, first: Version, last: Version): Promise<void> {
    let { revision } = first.state.store;
    const range = `--revisions=${revision + 1}..${last.state.store.revision}`;
    const expected: string[] = [];
    for (const { state } of this.#chronicle.between(first, last)) {
      for (const { kv, ...row } of state.store.rowsAfter(revision))
        if (kv.key.startsWith(APP_PREFIX))
          expected.push(
            describeWrite(row.revision, kv.key, row.isTombstone ? undefined : kv.value),
          );
      revision = state.store.revision;
    }
    if (expected.length === 0) return;
    const selection = [`--timeline=${period.timeline}`, range, `--prefix=${APP_PREFIX}`];
    const { exitCode, stdout, stderr } = await this.run(
      ['history', '--json', '--values', ...selection],
      url,
    );
    if (exitCode !== 0) throw new Error(`history ${selection.join(' ')} has failed: ${stderr}`);
    const listed = new Set(stdout.trim().split('\n').flatMap(writeIn));
    const missing = expected.find(write => !listed.delete(write));
    if (missing !== undefined) throw new Error(`timeline ${period.timeline} lacks ${missing}`);
    if (listed.size > 0) throw new Error(`timeline ${period.timeline} has invented ${[...listed]}`);
  }

  async #verifyLoss({ url, reachesMs }: LossClaim): Promise<void> {
    let outcome = await this.#restore(url, []);
    const earlier = LACKS_BASE.exec(outcome.stderr)?.[1];
    if (earlier !== undefined) outcome = await this.#restore(url, [earlier]);
    const { aheadMs, behindMs } = this.#spread;
    const restored = await this.#read([`from ${url}`], outcome);
    this.#match(restored, reachesMs - LAG_MS - aheadMs - behindMs, Infinity);
  }

  #restore(url: string, target: readonly string[]): Promise<Outcome> {
    return this.run(['restore', ...target, `--out=${OUT}`, '--json'], url);
  }

  async #mustRestore(url: string, target: readonly string[]): Promise<Restored> {
    return await this.#read(target, await this.#restore(url, target));
  }

  async #read(target: readonly string[], { exitCode, stdout, stderr }: Outcome): Promise<Restored> {
    const what = ['restore', ...target].join(' ');
    const { disk } = this.#machine;
    const file = disk.entries.get(OUT);
    if (exitCode !== 0 || !(file instanceof StoredFile))
      throw new Error(`${what} has failed, although the status has claimed it: ${stderr}`);
    disk.remove(OUT);
    const { cluster_id: clusterId, timeline, time } = JSON.parse(stdout);
    const state = await decodeDatabase(file.contents);
    this.#world.note('restored', this.#machine, `${what}: revision ${state.store.revision}`);
    this.#verifyNoRehearsal(state);
    return { what, clusterId, timeline, state, arrivalMs: time ? Date.parse(time) : Infinity };
  }

  #verifyNoRehearsal({ store }: AppliedState): void {
    const world = this.#world;
    const tests = { key: `${APP_PREFIX}test/`, rangeEnd: `${APP_PREFIX}test0` };
    for (const { key } of world.stateOf(world.primary).store.range(tests)) this.#accepted.add(key);
    const leaked = store.range(tests).find(({ key }) => !this.#accepted.has(key));
    if (leaked !== undefined) throw new Error(`the archive has ${leaked.key} from a rehearsal`);
  }

  /** Returns the version that was restored. Throws unless the cluster has had it between those times. */
  #match(restored: Restored, fromMs: number, untilMs: number, source?: Period['source']): Version {
    const { what, clusterId, timeline, state } = restored;
    const isExact = (source ?? this.#periods.get(timeline)?.source) === 'raft';
    const [contents, { revision }] = [contentsOf(state, isExact), state.store];
    const all = this.#chronicle
      .during(clusterId, -Infinity, Infinity)
      .filter(each => each.state.store.revision === revision);
    const equal = all.filter(each => contentsOf(each.state, isExact).join() === contents.join());
    // An entry may change nothing that is compared, such as a delete that finds no key.
    const sinceMs = (version: Version): number => {
      const previous = all[all.indexOf(version) - 1];
      const isSame = previous?.untilMs === version.fromMs && equal.includes(previous);
      return isSame ? sinceMs(previous) : version.fromMs;
    };
    const timely = equal.findLast(each => each.untilMs >= fromMs && sinceMs(each) <= untilMs);
    if (timely !== undefined) return timely;
    const gave = `${what} gives revision ${revision} of ${clusterId}`;
    if (all.length === 0) throw new Error(`${gave}, which that cluster has never had`);
    if (equal.length === 0) {
      const real = contentsOf(required(all.at(-1), 'a version').state, isExact);
      const differing = new Set(real).symmetricDifference(new Set(contents));
      throw new Error(
        `${gave} with other data: ${[...differing].slice(0, 4).map(shown).join(', ')}`,
      );
    }
    const { fromMs: beganMs, untilMs: endedMs } = required(equal.at(-1), 'a version');
    throw new Error(
      endedMs < fromMs
        ? `${gave}, which is ${fromMs - endedMs} ms too old`
        : `${gave}, which is ${beganMs - untilMs} ms too new`,
    );
  }
}

/** @param isExact false for a watch, which polls the leases without keys, the users and the roles */
function contentsOf({ store, leases, auth }: AppliedState, isExact: boolean): string[] {
  const keys = store.range(ALL_KEYS).map(kv => {
    const lease = kv.lease === 0n ? '' : `${kv.lease}/${leases.has(kv.lease)}`;
    return `${kv.createRevision} ${kv.modRevision} ${kv.version} ${lease} ${kv.key}=${kv.value}`;
  });
  if (!isExact) return keys;
  const others = [
    ...[...leases.values()].map(({ id, ttl }) => `lease ${id} ${ttl}`),
    ...[...auth.users].map(([name, { hash, roles }]) => `user ${name} ${roles} ${hash}`),
    ...[...auth.roles.keys()].map(name => `role ${name}`),
  ];
  return [...keys, ...others.sort(), `auth ${auth.isEnabled}`];
}

/** Describes the write in a line of `history --json`, if it has one. */
function writeIn(line: string): string[] {
  const { type, revision, key_base64: key, value_base64: value } = JSON.parse(line);
  if (type !== 'put' && type !== 'delete') return [];
  return [describeWrite(revision, atob(key), type === 'put' ? atob(value) : undefined)];
}

function describeWrite(revision: number, key: string, value: Value): string {
  return JSON.stringify({ revision, key, value });
}
