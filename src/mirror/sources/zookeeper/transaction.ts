import { JuteError, JuteReader, TruncatedRecordError } from './jute.ts';

/**
 * The ephemeralOwner of a container, which the server deletes once its last child is gone
 * (EphemeralType.java).
 */
export const CONTAINER = 1n << 63n;
/**
 * The highest byte of a TTL node's ephemeralOwner. The low five bytes are the TTL in milliseconds.
 */
const TTL_OWNER_PREFIX = 0xffn << 56n;

/**
 * Returns true when an ephemeralOwner encodes a TTL. A session of server 255 looks the same, but an
 * ensemble with that server ID cannot have TTL nodes.
 */
export function isTtl(owner: bigint): boolean {
  return owner >= TTL_OWNER_PREFIX;
}

/**
 * A transaction's change to one node. `path` is as the server sent it, with "/" for the root.
 * `isOpen` is true when the node's ACL grants everything to world:anyone.
 */
export type Operation =
  | {
      readonly kind: 'create';
      readonly path: Buffer;
      readonly data: Buffer;
      /** The ephemeralOwner, unsigned; 0n = a persistent node. */
      readonly owner: bigint;
      /** The parent's cversion after this operation; -1 = increment it. */
      readonly parentVersion: number;
      readonly isOpen: boolean;
    }
  | { readonly kind: 'delete'; readonly path: Buffer }
  | {
      readonly kind: 'set';
      readonly path: Buffer;
      readonly data: Buffer;
      readonly version: number;
    }
  | {
      readonly kind: 'acl';
      readonly path: Buffer;
      readonly version: number;
      readonly isOpen: boolean;
    };

/**
 * A transaction as a leader sends it to its observers. Its buffers are views of the received bytes.
 */
export interface Transaction {
  readonly zxid: number;
  /** The session that requested the transaction; unsigned. */
  readonly session: bigint;
  /** Unix time in milliseconds. */
  readonly time: number;
  /** The operations in order; empty if any of them failed. */
  readonly operations: readonly Operation[];
  /** Set for createSession: the session timeout in milliseconds. */
  readonly opens?: number;
  /**
   * Set for closeSession, which deletes the session's ephemeral nodes. Up to ZooKeeper 3.5, their
   * paths are not listed.
   */
  readonly closes?: { readonly paths: readonly Buffer[] | undefined };
  /** The digest of the whole tree after this transaction; sent since ZooKeeper 3.6. */
  readonly digest: bigint | undefined;
}

/** ZooDefs.OpCode. */
const Op = {
  Error: -1,
  Create: 1,
  Delete: 2,
  SetData: 5,
  SetAcl: 7,
  Check: 13,
  Multi: 14,
  Create2: 15,
  Reconfig: 16,
  CreateContainer: 19,
  DeleteContainer: 20,
  CreateTtl: 21,
  CreateSession: -10,
  CloseSession: -11,
} as const;

/** The size of the digest that follows a transaction: a 4-byte version and an 8-byte value. */
const DIGEST_BYTES = 12;
const DIGEST_VERSION = 2;

/** Throws JuteError for anything that no known ZooKeeper version writes. */
export function decodeTransaction(bytes: Buffer): Transaction {
  try {
    return decode(new JuteReader(bytes));
  } catch (error) {
    if (error instanceof TruncatedRecordError) throw new JuteError('a transaction is truncated');
    throw error;
  }
}

function decode(reader: JuteReader): Transaction {
  const session = BigInt.asUintN(64, reader.long());
  reader.int(); // cxid
  const header = { session, zxid: reader.safeLong(), time: reader.safeLong() };
  const type = reader.int();
  const body = readBody(type, reader, session);
  const digest = readDigest(reader);
  if (reader.remaining > 0) {
    throw new JuteError(`a transaction of type ${type} has ${reader.remaining} trailing bytes`);
  }
  return { ...header, ...body, digest };
}

type Body = Pick<Transaction, 'operations' | 'opens' | 'closes'>;

function readBody(type: number, reader: JuteReader, session: bigint): Body {
  switch (type) {
    case Op.Error:
      reader.int();
      return { operations: [] };
    case Op.CreateSession:
      return { operations: [], opens: Math.max(0, reader.int()) };
    case Op.CloseSession:
      return { operations: [], closes: { paths: readClosedPaths(reader) } };
    case Op.Multi:
      return { operations: readMulti(reader, session) };
    default:
      return { operations: [operation(type, reader, session)].filter(isEffective) };
  }
}

/** Decodes the operations of a multi. If one has failed, none was applied. */
function readMulti(reader: JuteReader, session: bigint): readonly Operation[] {
  const operations: (Operation | undefined)[] = [];
  let hasFailed = false;
  for (let left = reader.count(); left > 0; left -= 1) {
    const type = reader.int();
    const inner = new JuteReader(reader.buffer());
    if (type === Op.Error) hasFailed = true;
    else operations.push(operation(type, inner, session));
  }
  return hasFailed ? [] : operations.filter(isEffective);
}

function isEffective(operation: Operation | undefined): operation is Operation {
  return operation !== undefined;
}

/** Decodes one operation. Returns undefined for a version check, which changes nothing. */
function operation(type: number, reader: JuteReader, session: bigint): Operation | undefined {
  switch (type) {
    case Op.Create:
    case Op.Create2: {
      const node = readCreate(reader);
      const owner = reader.bool() ? session : 0n;
      return { ...node, owner, parentVersion: reader.int() };
    }
    case Op.CreateContainer:
      return { ...readCreate(reader), owner: CONTAINER, parentVersion: reader.int() };
    case Op.CreateTtl: {
      const node = readCreate(reader);
      const parentVersion = reader.int();
      return { ...node, owner: TTL_OWNER_PREFIX | BigInt(reader.safeLong()), parentVersion };
    }
    case Op.Delete:
    case Op.DeleteContainer:
      return { kind: 'delete', path: reader.buffer() };
    case Op.SetData:
    case Op.Reconfig:
      return { kind: 'set', path: reader.buffer(), data: reader.buffer(), version: reader.int() };
    case Op.SetAcl:
      return {
        kind: 'acl',
        path: reader.buffer(),
        isOpen: readAcl(reader),
        version: reader.int(),
      };
    case Op.Check:
      reader.buffer();
      reader.int();
      return undefined;
    default:
      throw new JuteError(`unknown transaction type ${type}`);
  }
}

function readCreate(reader: JuteReader) {
  const path = reader.buffer();
  const data = reader.buffer();
  return { kind: 'create' as const, path, data, isOpen: readAcl(reader) };
}

/** Reads an ACL, and returns true if it grants all permissions to world:anyone. */
export function readAcl(reader: JuteReader): boolean {
  let isOpen = false;
  for (let left = reader.count(); left > 0; left -= 1) {
    const permissions = reader.int();
    const scheme = reader.buffer();
    const id = reader.buffer();
    if (permissions === ALL_PERMISSIONS && scheme.equals(WORLD) && id.equals(ANYONE)) isOpen = true;
  }
  return isOpen;
}

const ALL_PERMISSIONS = 31;
const WORLD = Buffer.from('world');
const ANYONE = Buffer.from('anyone');

/**
 * Reads the paths of a closeSession. There is no list up to 3.5, or when `closeSessionTxn.enabled`
 * is off.
 */
function readClosedPaths(reader: JuteReader): readonly Buffer[] | undefined {
  if (reader.remaining === 0 || isDigest(reader)) return undefined;
  const paths: Buffer[] = [];
  for (let left = reader.count(); left > 0; left -= 1) paths.push(reader.buffer());
  return paths;
}

/**
 * Returns true when only a digest, of any version, remains. The only path list of the same size is
 * a single path of four bytes, such as "/abc".
 */
function isDigest({ remaining, bytes, pos }: JuteReader): boolean {
  if (remaining !== DIGEST_BYTES) return false;
  return !bytes.subarray(pos, pos + ONE_SHORT_PATH.length).equals(ONE_SHORT_PATH);
}

/** A count of 1, a length of 4, and a slash. */
const ONE_SHORT_PATH = Buffer.from('00000001000000042f', 'hex');

function readDigest(reader: JuteReader): bigint | undefined {
  if (reader.remaining === 0) return undefined;
  const version = reader.int();
  const digest = BigInt.asUintN(64, reader.long());
  return version === DIGEST_VERSION ? digest : undefined;
}
