import { CutOff, JuteError, JuteReader } from './jute.ts';

/** ephemeralOwner of a node that its server deletes when it has lost its last child (EphemeralType.java). */
export const CONTAINER = 1n << 63n;
/** The highest byte of the ephemeralOwner of a node with a TTL, whose milliseconds are in the low five. */
const TTL_MARK = 0xffn << 56n;

/**
 * Returns true when an owner stands for a TTL. A session of server 255 looks the same; in such an ensemble no node may
 * have a TTL.
 */
export function isTtl(owner: bigint): boolean {
  return owner >= TTL_MARK;
}

/** A transaction's change to one node. `path` is that of the server: the root is "/". */
export type Operation =
  | {
      readonly kind: 'create';
      readonly path: Buffer;
      readonly data: Buffer;
      /** Unsigned; 0n = nobody's: a persistent node. */
      readonly owner: bigint;
      /** Changes of its children that the parent has seen with this one; -1 = one more than before. */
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

/** A transaction as a leader sends it to its observers. Buffers are views of what was sent. */
export interface Transaction {
  readonly zxid: number;
  /** The session that requested the transaction; unsigned. */
  readonly session: bigint;
  /** Unix time in milliseconds. */
  readonly time: number;
  /** In order; all of them or, where one has failed, none. */
  readonly operations: readonly Operation[];
  /** The session begins with this one, and ends so many milliseconds after its last sign of life. */
  readonly opens?: number;
  /** The session ends, and all its nodes go: those named, or, up to 3.5, those that it has. */
  readonly closes?: { readonly paths: readonly Buffer[] | undefined };
  /** Digest of the whole tree after it, from 3.6 on. */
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

/** A version and eight bytes, behind a transaction. */
const DIGEST_BYTES = 12;
const DIGEST_VERSION = 2;

/** Errors: JuteError for what no release known to us writes. */
export function decodeTransaction(bytes: Buffer): Transaction {
  try {
    return decode(new JuteReader(bytes));
  } catch (error) {
    if (error instanceof CutOff) throw new JuteError('a transaction is cut off');
    throw error;
  }
}

function decode(reader: JuteReader): Transaction {
  const session = BigInt.asUintN(64, reader.long());
  reader.int(); // The client's own number.
  const head = { session, zxid: reader.safe(), time: reader.safe() };
  const type = reader.int();
  const body = bodyOf(type, reader, session);
  const digest = digestOf(reader);
  if (reader.rest > 0) {
    throw new JuteError(`a transaction of type ${type} has ${reader.rest} bytes too many`);
  }
  return { ...head, ...body, digest };
}

type Body = Pick<Transaction, 'operations' | 'opens' | 'closes'>;

function bodyOf(type: number, reader: JuteReader, session: bigint): Body {
  switch (type) {
    case Op.Error:
      reader.int();
      return { operations: [] };
    case Op.CreateSession:
      return { operations: [], opens: Math.max(0, reader.int()) };
    case Op.CloseSession:
      return { operations: [], closes: { paths: closedPaths(reader) } };
    case Op.Multi:
      return { operations: multi(reader, session) };
    default:
      return { operations: [operation(type, reader, session)].filter(isEffective) };
  }
}

/** Decodes the operations of a multi; if one has failed, none has happened. */
function multi(reader: JuteReader, session: bigint): readonly Operation[] {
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

function operation(type: number, reader: JuteReader, session: bigint): Operation | undefined {
  switch (type) {
    case Op.Create:
    case Op.Create2: {
      const node = created(reader);
      const owner = reader.bool() ? session : 0n;
      return { ...node, owner, parentVersion: reader.int() };
    }
    case Op.CreateContainer:
      return { ...created(reader), owner: CONTAINER, parentVersion: reader.int() };
    case Op.CreateTtl: {
      const node = created(reader);
      const parentVersion = reader.int();
      return { ...node, owner: TTL_MARK | BigInt(reader.safe()), parentVersion };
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
      throw new JuteError(`a transaction of type ${type} is not known`);
  }
}

function created(reader: JuteReader) {
  const path = reader.buffer();
  const data = reader.buffer();
  return { kind: 'create' as const, path, data, isOpen: readAcl(reader) };
}

/** Reads an ACL; returns true when anybody may do anything with the node. */
export function readAcl(reader: JuteReader): boolean {
  let isOpen = false;
  for (let left = reader.count(); left > 0; left -= 1) {
    const permissions = reader.int();
    const scheme = reader.buffer();
    const id = reader.buffer();
    if (permissions === ALL && scheme.equals(WORLD) && id.equals(ANYONE)) isOpen = true;
  }
  return isOpen;
}

const ALL = 31;
const WORLD = Buffer.from('world');
const ANYONE = Buffer.from('anyone');

/** Up to 3.5, and from 3.6 on where `closeSessionTxn.enabled` is off, there is no list. */
function closedPaths(reader: JuteReader): readonly Buffer[] | undefined {
  if (reader.rest === 0 || isDigest(reader)) return undefined;
  const paths: Buffer[] = [];
  for (let left = reader.count(); left > 0; left -= 1) paths.push(reader.buffer());
  return paths;
}

/**
 * Returns true when only a digest is left, of whatever version. The only list of that size is one path of four bytes,
 * such as "/abc".
 */
function isDigest({ rest, bytes, pos }: JuteReader): boolean {
  if (rest !== DIGEST_BYTES) return false;
  return !bytes.subarray(pos, pos + ONE_SHORT_PATH.length).equals(ONE_SHORT_PATH);
}

/** A count of 1, a length of 4, and a slash. */
const ONE_SHORT_PATH = Buffer.from('00000001000000042f', 'hex');

function digestOf(reader: JuteReader): bigint | undefined {
  if (reader.rest === 0) return undefined;
  const version = reader.int();
  const digest = BigInt.asUintN(64, reader.long());
  return version === DIGEST_VERSION ? digest : undefined;
}
