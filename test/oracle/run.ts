import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sourceProfile } from '../../src/apply/semantics.ts';
import { WalDirectory } from '../../src/etcd/wal/wal-directory.ts';
import { redactEntries } from '../../src/etcd/wire/redact-passwords.ts';
import type { Entry } from '../../src/etcd/wire/types.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { until } from '../kit/until.ts';
import { type ParsedSnapshot, readAll } from '../storage/snapshot/file.ts';
import { type Follower, joinAsLearner } from '../transport/follower.ts';
import { refusalOf } from './client.ts';
import {
  compareWithModel,
  contentsOfFile,
  contentsOfModel,
  countDifferences,
} from './compare-model.ts';
import { Dice } from './dice.ts';
import { differences } from './differences.ts';
import { leaderOf, moveLeader, untilRestarted } from './disturbances.ts';
import { Generator } from './generate.ts';
import { OracleLoad } from './load.ts';
import { MemberModel, MIN_LEASE_TTL } from './member-model.ts';
import type { Operation } from './operations.ts';
import { type Expected, plainJson } from './regression.ts';
import { compareStates } from './stored-state.ts';

export interface RunOptions {
  readonly programs: EtcdBinaries;
  readonly operations: number;
  readonly seed: number;
  readonly members: number;
  /** Requests between two comparisons. */
  readonly every: number;
  /** Restarts members and, in a cluster of three, transfers leadership. */
  readonly disturbed?: boolean;
  /** Extra flags for the servers. */
  readonly flags?: readonly string[];
  /** Requests in flight. Defaults to `WORKERS`. */
  readonly workers?: number;
  /** Requests to send sequentially instead of random ones. */
  readonly script?: readonly Operation[];
}

const WORKERS = 8;
const CRASH_POLL_MS = 100;
const CRASH_POLLS = 20;

export interface RunResult {
  readonly load: OracleLoad;
  readonly models: readonly MemberModel[];
  /** Comparisons of a member's database with its model. */
  readonly comparisons: number;
  /** Database rows that were compared. */
  readonly rows: number;
  /** Entries of the members' WALs that were compared with those sent to the learner. */
  readonly walEntries: number;
  readonly restarts: number;
  readonly moves: number;
  /** Unexplained differences. */
  readonly failures: readonly string[];
  readonly entries: readonly Entry[];
  /** The last comparison: the entries applied up to it, and the member's contents. */
  readonly last: { readonly entries: readonly Entry[]; readonly expected: Expected } | undefined;
}

/**
 * Runs the load against a new cluster, receives its log as a learner, and compares each member with
 * its model.
 */
export async function runOracle(options: RunOptions): Promise<RunResult> {
  const { programs, members, seed } = options;
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-oracle-'));
  try {
    const flags = [
      '--bcrypt-cost=4',
      '--snapshot-count=10000000',
      '--max-wals=0',
      ...(options.flags ?? []),
      ...(seed % 2 === 1 ? jwt(dir) : []),
    ];
    await using cluster = await EtcdCluster.start({ programs, size: members, flags });
    await using follower = await joinAsLearner(cluster);
    try {
      return await new OracleRun(options, cluster, follower, dir).run();
    } catch (error) {
      await waitForCrash(cluster);
      const message = `seed ${seed}: ${String(error)}${describeMembers(cluster)}`;
      if (cluster.members.every(({ isRunning }) => isRunning)) {
        throw new Error(message, { cause: error });
      }
      throw new MemberDied(message, { cause: error });
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** An etcd member crashed, so its last entries cannot be compared. */
export class MemberDied extends Error {}

/** Waits briefly for a member to exit, since one that dropped its connections may be crashing. */
async function waitForCrash({ members }: EtcdCluster): Promise<void> {
  for (let i = 0; i < CRASH_POLLS && members.every(({ isRunning }) => isRunning); i += 1) {
    await sleep(CRASH_POLL_MS);
  }
}

/** Each member's condition, with its panic or the tail of its log. */
function describeMembers({ members }: EtcdCluster): string {
  return members
    .map(
      member =>
        `\n${member.name}, ${member.condition}:\n${fatal(member.log()) ?? member.logTail()}`,
    )
    .join('');
}

function fatal(log: string): string | undefined {
  const at = log.search(/^panic:|"level":"(?:fatal|panic)"|^goroutine /m);
  return at < 0 ? undefined : log.slice(at, at + 4_000);
}

/**
 * JWT tokens carry the auth revision at which they were issued, so requests with stale tokens reach
 * the log and are rejected when applied.
 */
function jwt(dir: string): string[] {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2_048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
  });
  const [pub, priv] = [join(dir, 'jwt.pub'), join(dir, 'jwt.key')];
  writeFileSync(pub, publicKey);
  writeFileSync(priv, privateKey, { mode: 0o600 });
  return [`--auth-token=jwt,pub-key=${pub},priv-key=${priv},sign-method=RS256,ttl=60m`];
}

class OracleRun {
  readonly #options: RunOptions;
  readonly #cluster: EtcdCluster;
  readonly #follower: Follower;
  readonly #dir: string;
  readonly #dice: Dice;
  readonly #entries: Entry[] = [];
  readonly #failures: string[] = [];
  #comparisons = 0;
  #rows = 0;
  #walEntries = 0;
  #last: RunResult['last'];
  #restarts = 0;
  #moves = 0;

  constructor(options: RunOptions, cluster: EtcdCluster, follower: Follower, dir: string) {
    this.#options = options;
    this.#cluster = cluster;
    this.#follower = follower;
    this.#dir = dir;
    this.#dice = new Dice(options.seed + 2);
  }

  async run(): Promise<RunResult> {
    const { programs, operations, seed, every, members } = this.#options;
    const ids = await memberIds(this.#cluster);
    const memberIdTexts = ids.map(id => id.toString());
    const script = this.#options.script?.values();
    const random = new Generator({ seed, line: programs.line, memberIds: memberIdTexts });
    const requests = { next: () => script?.next().value ?? random.next() };
    const workers = script === undefined ? (this.#options.workers ?? WORKERS) : 1;
    const load = new OracleLoad(requests, this.#cluster.endpoints, seed, workers);
    const models = ids.map(id => new MemberModel(id, programs.version, members));
    try {
      // From 3.6 on, a new member that is more than 100 entries behind gets a snapshot, so wait for
      // the learner first. A delete is used because it is accepted even if the database already
      // exceeds its quota.
      await load.callAsRoot(0, 'delete-range', 'KV/DeleteRange', { key: Buffer.from('first') });
      await until(
        async () => (await this.#follower.count('first')) > 0,
        'the learner to receive the log',
      );
      if (script === undefined) await load.run(random.preparations, 1);
      for (let done = 0; done < operations && this.#failures.length === 0; done += every) {
        await this.#runLoad(load, Math.min(every, operations - done), ids);
        // A member over its quota returns an error but still applies the request.
        const areResponsesReliable = this.#options.flags === undefined;
        let isExact = members === 1 && this.#restarts === 0 && areResponsesReliable;
        for (const [member, model] of models.entries()) {
          isExact = (await this.#compare(load, member, model)) && isExact;
        }
        if (isExact) this.#count(load, models);
        if (this.#failures.length > 0) break;
        load.recent.length = 0;
        for (const { recent } of models) recent.length = 0;
        if (this.#options.disturbed === true) await this.#restart(load, models);
      }
      await this.#compareLogs();
      const profile = sourceProfile([programs.version], members, MIN_LEASE_TTL);
      const stored = join(this.#dir, 'state');
      this.#failures.push(...(await compareStates(this.#entries, profile, stored, this.#dice)));
    } finally {
      load.close();
    }
    return {
      load,
      models,
      comparisons: this.#comparisons,
      rows: this.#rows,
      walEntries: this.#walEntries,
      last: this.#last,
      restarts: this.#restarts,
      moves: this.#moves,
      failures: this.#failures,
      entries: this.#entries,
    };
  }

  #count(load: OracleLoad, models: readonly MemberModel[]): void {
    for (const { outcomes } of models) this.#failures.push(...countDifferences(load, outcomes));
  }

  /** Runs the load, transferring leadership midway in a disturbed run. */
  async #runLoad(load: OracleLoad, operations: number, ids: readonly bigint[]): Promise<void> {
    const running = load.run(operations);
    if (this.#options.disturbed === true && ids.length > 1) {
      if (await moveLeader(load, ids, this.#dice)) this.#moves += 1;
    }
    await running;
  }

  /**
   * Checks that the entries sent to the learner match the members' WALs byte for byte, except for
   * passwords and tokens, which etcd-syncer never stores in its log. Stops the members.
   */
  async #compareLogs(): Promise<void> {
    for (const member of this.#cluster.members) {
      await member.stop('SIGKILL');
      const wal = await WalDirectory.open(member.dataDir);
      let count = 0;
      for await (const entry of wal.entries(1, this.#entries.length)) {
        const received = this.#entries[entry.index - 1];
        const [sent] = redactEntries([entry]);
        const found = differences(sent, received).map(text => `entry ${entry.index}: ${text}`);
        this.#failures.push(...found.map(text => `the log of ${member.name}: ${text}`));
        count += 1;
      }
      // A follower may not have written the last entries before it was killed. A single member
      // always has.
      const minEntries = this.#cluster.members.length === 1 ? this.#entries.length : 1;
      if (count < minEntries) this.#failures.push(`${count} entries in the log of ${member.name}`);
      this.#walEntries += count;
    }
  }

  /**
   * Reads the member's database, advances its model to the same entry, and compares them. Returns
   * false if the database may include later entries.
   */
  async #compare(load: OracleLoad, member: number, model: MemberModel): Promise<boolean> {
    const path = join(this.#dir, `m${member}.db`);
    // On 3.4 the database records the last entry that wrote a key, so end with such a write.
    const isExact = !this.#isEtcd34 || (await fence(load, member));
    writeFileSync(path, await load.snapshot(member));
    const everything = await readAll(path);
    rmSync(path);
    await this.#compareDatabase(model, everything);
    return isExact;
  }

  /**
   * Stops a member, checks the database that it leaves, and restarts it. It then reapplies the
   * entries that it had not persisted, without their waiting clients.
   */
  async #restart(load: OracleLoad, models: readonly MemberModel[]): Promise<void> {
    const at = this.#dice.roll(models.length);
    const [model, member] = [models[at], this.#cluster.members[at]];
    if (model === undefined || member === undefined) throw new Error(`no member ${at}`);
    // The index that 3.4 stores does not show which entries were persisted, so stop it cleanly to
    // persist them all.
    const signal = this.#isEtcd34 || this.#dice.chance(0.3) ? 'SIGTERM' : 'SIGKILL';
    const { applied } = await leaderOf(load, at);
    await member.stop(signal);
    await until(
      () => this.#follower.log.lastIndex >= applied,
      `the learner to receive entry ${applied}`,
    );
    const everything = await readAll(join(member.dataDir, 'member', 'snap', 'db'));
    await this.#compareDatabase(model, everything);
    if (this.#isEtcd34) model.goBackTo(everything.meta.index);
    model.restarted(this.#follower.log.lastIndex);
    member.start();
    await untilRestarted(load, at);
    this.#restarts += 1;
  }

  async #compareDatabase(model: MemberModel, everything: ParsedSnapshot): Promise<void> {
    const { version } = this.#options.programs;
    const { index } = everything.meta;
    await this.#receive(index);
    this.#advance(model, index);
    let failures = compareWithModel(model, everything, version);
    // 3.4 stores no index for entries that wrote no key, such as a lease expiry.
    while (this.#isEtcd34 && failures.length > 0 && model.index < this.#entries.length) {
      this.#advance(model, model.index + 1);
      if (compareWithModel(model, everything, version).length === 0) failures = [];
    }
    this.#comparisons += 1;
    this.#rows += everything.rows.length;
    this.#keep(model, everything);
    const where = `member ${model.id.toString(16)} at entry ${index}`;
    this.#failures.push(...failures.map(failure => `${where}: ${failure}`));
    for (const entry of model.unflagged.splice(0)) {
      this.#failures.push(`${where}: applied differently, but not marked ambiguous: ${entry}`);
    }
  }

  /** Remembers the member's current contents, in case the run is stored. */
  #keep(model: MemberModel, everything: ParsedSnapshot): void {
    const { programs, members, seed } = this.#options;
    const { version } = programs;
    this.#last = {
      entries: this.#entries.slice(0, model.index),
      expected: {
        about: `seed ${seed}, ${model.index} entries`,
        version,
        memberId: model.id.toString(16),
        voters: members,
        contents: plainJson(contentsOfFile(everything, contentsOfModel(model, version), version)),
      },
    };
  }

  get #isEtcd34(): boolean {
    return this.#options.programs.line === '3.4';
  }

  #advance(model: MemberModel, to: number): void {
    while (model.index < to) {
      const entry = this.#entries[model.index];
      if (entry === undefined) throw new Error(`entry ${model.index + 1} was not received`);
      model.apply(entry);
    }
  }

  /** Reads the learner's log up to this index, which must be committed. */
  async #receive(to: number): Promise<void> {
    const { log } = this.#follower;
    await until(() => log.lastIndex >= to, `the learner to receive entry ${to}`);
    const last = this.#isEtcd34 ? log.lastIndex : to;
    while (this.#entries.length < last) {
      const next = this.#entries.length + 1;
      for (const entry of await log.read(next, last, 4 * 1024 * 1024)) {
        this.#entries.push({ ...entry, data: Uint8Array.from(entry.data) });
      }
    }
  }
}

/**
 * Writes a key so that the database records this entry's index. Returns false if an active alarm
 * rejects the write.
 */
async function fence(load: OracleLoad, member: number): Promise<boolean> {
  try {
    await load.callAsRoot(member, 'put', 'KV/Put', { key: Buffer.from('fence') });
    return true;
  } catch (error) {
    if (/space exceeded|corrupt/.test(refusalOf(error))) return false;
    throw error;
  }
}

async function memberIds(cluster: EtcdCluster): Promise<bigint[]> {
  const printed = await cluster.etcdctl(['member', 'list', '-w', 'fields']);
  const ids = [...printed.matchAll(/"ID" : (\d+)\n"Name" : "(.*)"/g)];
  return cluster.members.map(({ name }) => {
    const found = ids.find(match => match[2] === name);
    if (found?.[1] === undefined) throw new Error(`no ID of ${name} in ${printed}`);
    return BigInt(found[1]);
  });
}
