import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import { type ByteString, toByteString } from '../../base/model/bytes.ts';
import type {
  Alarm,
  AuthState,
  Member,
  MembershipState,
  Role,
  User,
} from '../../base/model/changes.ts';
import type { Bucket, Database } from '../../etcd/bbolt/database.ts';
import { snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import type { PageSet } from '../../etcd/bbolt/page-set.ts';
import { decodeAlarm, decodeRole, decodeUser } from '../../etcd/wire/backend.ts';
import { decodeConfChangeContext } from '../../etcd/wire/conf-change.ts';
import { decodeElement } from './rows.ts';
import { BucketName, decodeUint64, mainRevision } from './schema.ts';

/** The memory limit for all small buckets together: users, roles, members and so on. */
const MAX_BYTES = 64 * 1024 * 1024;

/** A copy of a bucket element, with its page `id` and `index` for error messages. */
interface Element {
  readonly id: number;
  readonly index: number;
  readonly key: ByteString;
  readonly value: Buffer;
}

/** The contents of the buckets that are small enough to keep in memory. */
export interface SmallBuckets {
  /** consistent_index: the last entry that the member had applied. */
  readonly index: number;
  /** 0 if unknown. */
  readonly term: number;
  /** The revisions of the last scheduled and the last finished compaction; -1 if there is none. */
  readonly scheduledCompact: number;
  readonly finishedCompact: number;
  readonly storageVersion: string;
  readonly auth: AuthState;
  readonly alarms: readonly Alarm[];
  readonly membership: MembershipState;
}

/**
 * Reads all buckets except `key` and `lease`. Throws SNAPSHOT_DAMAGED or SNAPSHOT_READ.
 *
 * @param seen the pages visited so far, for detecting one that is referenced twice
 */
export async function readSmallBuckets(
  database: Database,
  buckets: ReadonlyMap<ByteString, Bucket>,
  seen: PageSet,
): Promise<SmallBuckets> {
  const reader = new SmallBucketReader(database, buckets, seen);
  const meta = await reader.map(BucketName.Meta);
  const auth = await reader.auth();
  const alarms = await reader.alarms();
  const membership = await reader.membership();
  // etcd 3.4 writes only the index. Any term in the file is stale, left by 3.5 before a downgrade.
  const hasTerm = !membership.clusterVersion.startsWith('3.4.');
  return {
    index: reader.uint64(meta, 'consistent_index', 0),
    term: hasTerm ? reader.uint64(meta, 'term', 0) : 0,
    scheduledCompact: reader.revision(meta, 'scheduledCompactRev'),
    finishedCompact: reader.revision(meta, 'finishedCompactRev'),
    storageVersion: meta.get('storageVersion' as ByteString)?.value.toString('utf8') ?? '',
    auth,
    alarms,
    membership,
  };
}

class SmallBucketReader {
  readonly #database: Database;
  readonly #buckets: ReadonlyMap<ByteString, Bucket>;
  readonly #seen: PageSet;
  readonly #file: string;
  #bytes = 0;

  constructor(database: Database, buckets: ReadonlyMap<ByteString, Bucket>, seen: PageSet) {
    this.#database = database;
    this.#buckets = buckets;
    this.#seen = seen;
    this.#file = database.file.path;
  }

  /** Returns the elements of a bucket; empty if the bucket does not exist. */
  async elements(name: ByteString): Promise<Element[]> {
    const bucket = this.#buckets.get(name);
    const found: Element[] = [];
    if (bucket === undefined) return found;
    for await (const leaf of this.#database.leaves(bucket, this.#seen)) {
      for (let index = 0; index < leaf.count; index += 1) {
        if (leaf.isBucket(index)) throw this.#damaged(leaf, `unexpected nested bucket in ${name}`);
        const value = Buffer.from(leaf.value(index));
        this.#bytes += leaf.key(index).length + value.length;
        if (this.#bytes > MAX_BYTES) {
          throw this.#damaged(
            leaf,
            `the metadata buckets exceed ${MAX_BYTES} bytes (while reading ${name})`,
          );
        }
        found.push({ id: leaf.id, index, key: toByteString(leaf.key(index)), value });
      }
    }
    return found;
  }

  async map(name: ByteString): Promise<Map<ByteString, Element>> {
    return new Map((await this.elements(name)).map(element => [element.key, element]));
  }

  uint64(elements: ReadonlyMap<ByteString, Element>, name: string, fallback: number): number {
    const element = elements.get(name as ByteString);
    if (element === undefined) return fallback;
    const value = decodeUint64(element.value);
    if (value === undefined) throw this.#damaged(element, `${name} is not a valid number`);
    return value;
  }

  /**
   * Returns the main revision, or -1 if there is none (UnsafeReadFinishedCompact,
   * UnsafeReadScheduledCompact).
   */
  revision(elements: ReadonlyMap<ByteString, Element>, name: string): number {
    const element = elements.get(name as ByteString);
    if (element === undefined) return -1;
    const revision = mainRevision(element.value);
    if (revision < 0) throw this.#damaged(element, `${name} is not a valid revision`);
    return revision;
  }

  /** Builds the auth state from its buckets, as etcd does (auth/store.go NewAuthStore). */
  async auth(): Promise<AuthState> {
    const settings = await this.map(BucketName.Auth);
    const users = new Map<ByteString, User>();
    for (const element of await this.elements(BucketName.AuthUsers)) {
      const user = this.#decode(element, decodeUser);
      this.#checkName(element, user.name);
      users.set(user.name, { ...user, password: Uint8Array.from(user.password) });
    }
    const roles = new Map<ByteString, Role>();
    for (const element of await this.elements(BucketName.AuthRoles)) {
      const role = this.#decode(element, decodeRole);
      this.#checkName(element, role.name);
      roles.set(role.name, role);
    }
    // A member that finds no auth revision at startup stores the initial one.
    const revision = this.uint64(settings, 'authRevision', 0) || NEW_AUTH_STATE.revision;
    return {
      enabled: isEnabled(settings.get('authEnabled' as ByteString)),
      revision,
      users,
      roles,
    };
  }

  /** Returns the alarms in bucket order, which is not the order in which they were raised. */
  async alarms(): Promise<Alarm[]> {
    const found: Alarm[] = [];
    for (const element of await this.elements(BucketName.Alarm)) {
      const key = Buffer.from(element.key, 'latin1');
      found.push(decodeElement(this.#file, element, element.index, key, decodeAlarm));
    }
    return found;
  }

  /**
   * Returns the membership from the buckets. etcd 3.4 and 3.5 use the v2 store instead (membership
   * Recover).
   */
  async membership(): Promise<MembershipState> {
    const members = new Map<bigint, Member>();
    for (const element of await this.elements(BucketName.Members)) {
      const id = this.#memberId(element);
      const { name, peerUrls, clientUrls, isLearner } = this.#decode(element, reader =>
        decodeConfChangeContext(reader.bytes),
      );
      members.set(id, { id, name, peerUrls, clientUrls, isLearner });
    }
    const removed = new Set<bigint>();
    for (const element of await this.elements(BucketName.MembersRemoved)) {
      removed.add(this.#memberId(element));
    }
    const cluster = await this.map(BucketName.Cluster);
    const version = cluster.get('clusterVersion' as ByteString)?.value.toString('utf8') ?? '';
    return { members, removed, clusterVersion: version };
  }

  #memberId(element: Element): bigint {
    if (!/^[0-9a-f]{1,16}$/.test(element.key)) throw this.#damaged(element, 'invalid member ID');
    return BigInt(`0x${element.key}`);
  }

  #checkName(element: Element, name: ByteString): void {
    if (name !== element.key)
      throw this.#damaged(element, 'the name of a user or role does not match its key');
  }

  #decode<T>(element: Element, decode: Parameters<typeof decodeElement<T>>[4]): T {
    return decodeElement(this.#file, element, element.index, element.value, decode);
  }

  #damaged({ id }: { readonly id: number }, text: string): Error {
    return snapshotDamaged(this.#file, id, text);
  }
}

/** Auth is enabled only if the value is the single byte 1 (UnsafeReadAuthEnabled). */
function isEnabled(element: Element | undefined): boolean {
  return element !== undefined && element.value.length === 1 && element.value[0] === 1;
}
