import * as z from 'zod';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import type { AuditPosition } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';

const FORMAT = 1;
/** Of each kind, so that the record fits into one request. */
const MAX_ITEMS = 5_000;

/** In decimal, and signed as in etcd's API. */
export const LEASE_IDS = z.array(z.string().regex(/^-?\d{1,19}$/));

const RECORD = z.object({
  format: z.literal(FORMAT),
  /** The checkpoint's. A failback changes it, and so voids the record. `resync` carries the record over. */
  history: NATURAL.optional(),
  /** Keys that were put after this revision of the standby may be the test's. */
  revision: NATURAL,
  /** The checkpoint's version after the undo or a later `resync`, if the undo may have kept such keys; otherwise 0. */
  version: NATURAL,
  /** What was added during the rehearsal and not removed: see `digestOf`. */
  auth: z.array(z.string()),
  leases: LEASE_IDS,
  /** What the standby had before the rehearsal, if known: digests of users and roles, and IDs in hex. */
  names: z.array(z.string()).optional(),
  learners: z.array(z.string()).optional(),
});

export type LeftoverRecord = Omit<z.infer<typeof RECORD>, 'format'>;

/**
 * True if no leftover key is older than `audited`. After an undo, the writer sets that field at
 * startup without examining any key.
 */
export function isCleanAt(
  audited: AuditPosition | undefined,
  record: LeftoverRecord,
): audited is AuditPosition {
  return audited !== undefined && audited.version > record.version;
}

export function leftoverKey(checkpointKey: ByteString): ByteString {
  return `${checkpointKey}/leftovers` as ByteString;
}

export function encodeLeftovers(record: LeftoverRecord): Uint8Array {
  return Buffer.from(JSON.stringify({ format: FORMAT, ...record }));
}

/** The key CHECKPOINT/leftovers, which exists from a rehearsal's end until `rehearse --confirm-cleanup`. */
export class LeftoverStore {
  readonly #client: EtcdClient;
  readonly #key: Uint8Array;

  constructor(client: EtcdClient, checkpointKey: ByteString) {
    this.#client = client;
    this.#key = fromByteString(leftoverKey(checkpointKey));
  }

  async read(history: number | undefined): Promise<LeftoverRecord | undefined> {
    const { kvs } = await this.#client.range({ key: this.#key });
    const record = decodeJson(RECORD, kvs[0]?.value ?? EMPTY_BYTES);
    return record?.history === history ? record : undefined;
  }

  /** Keeps what earlier rehearsals have left. */
  async add(record: LeftoverRecord): Promise<void> {
    const earlier = (await this.read(record.history)) ?? record;
    const union = (kind: 'auth' | 'leases'): string[] =>
      [...new Set([...record[kind], ...earlier[kind]])].slice(0, MAX_ITEMS);
    const merged = {
      ...record,
      revision: Math.min(record.revision, earlier.revision),
      auth: union('auth'),
      leases: union('leases'),
      names: earlier.names ?? record.names,
      learners: earlier.learners ?? record.learners,
    };
    await this.#client.put({ key: this.#key, value: encodeLeftovers(merged) });
  }

  /** Returns false if there was no record. */
  async remove(): Promise<boolean> {
    return toNumber((await this.#client.deleteRange({ key: this.#key })).deleted) > 0;
  }
}
