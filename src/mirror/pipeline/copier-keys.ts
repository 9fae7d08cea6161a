import { isDeepStrictEqual } from 'node:util';
import { errorText } from '../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  prefixEnd,
  toByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import { repeat } from '../../base/util/pause.ts';
import { checkpointKey, tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import {
  copiesPrefix,
  copyKey,
  LEARNER_SUFFIX,
  portable,
  sharedPrefixesOf,
} from '../../checkpoint/copies.ts';
import { transition } from '../../clusters/overwrite/transition.ts';
import { nestedPrefixOf } from '../../clusters/primary/read.ts';
import type { Context } from '../../config/context.ts';
import type { Phase } from '../../status/phase.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import { deleteOf, type KeyOp } from '../writer/planner/key-op.ts';
import type { DestinationWriter } from '../writer/writer.ts';

const UPDATE_MS = 500;
/** A copy's position tells a copier which of its deletes a failover may have lost. */
const POSITION_MS = 3_000;

type Values = Map<ByteString, Uint8Array>;

interface CopierKeysOptions {
  readonly client: Pick<EtcdClient, 'range' | 'clusterId'>;
  readonly writer: Pick<DestinationWriter, 'writeOwnKey'>;
  readonly state: Pick<StateReader, 'getKey' | 'scanKeys'>;
  readonly checkpointPrefix: string;
  readonly checkpointKey: ByteString;
}

interface WritingPipeline {
  readonly destination: Pick<CopierKeysOptions, 'client' | 'writer'>;
  readonly storage: Pick<CopierKeysOptions, 'state'>;
  readonly source: { readonly identity: { readonly clusterId: bigint } };
  readonly phase: Phase;
  readonly isReady: boolean;
  readonly isFrozen: boolean;
  readonly endSignal: AbortSignal;
}

/** Keeps the destination's copies current while a pipeline writes; see checkpoint/copies.ts. Never rejects. */
export async function copyCopierKeys(
  { config: { checkpointPrefix, source }, logger }: Context,
  pipeline: WritingPipeline,
): Promise<void> {
  if (source === 'zookeeper') return;
  const { destination, storage, endSignal } = pipeline;
  const key = checkpointKey(utf8ToByteString(checkpointPrefix), pipeline.source.identity.clusterId);
  const { state } = storage;
  const keys = new CopierKeys({ ...destination, state, checkpointPrefix, checkpointKey: key });
  const update = async (): Promise<void> => {
    if (!pipeline.isReady || pipeline.isFrozen || pipeline.phase !== 'replicating') return;
    // The writer reports the destination's faults.
    await keys.update().catch((error: unknown) => {
      logger.debug({ reason: errorText(error) }, "could not copy the copiers' keys");
    });
  };
  await repeat(update, UPDATE_MS, endSignal);
}

class CopierKeys {
  readonly #options: CopierKeysOptions;
  #stored: Values | undefined;
  #positionDueMs = 0;

  constructor(options: CopierKeysOptions) {
    this.#options = options;
  }

  /** Writes only what has changed, and a position that has merely advanced less often. */
  async update(): Promise<void> {
    const { writer } = this.#options;
    // The state may be closed while a request is in flight.
    const wanted = this.#findWanted();
    this.#stored ??= await this.#readStored();
    const stored = this.#stored;
    const isPositionDue = performance.now() >= this.#positionDueMs;
    if (isPositionDue) this.#positionDueMs = performance.now() + POSITION_MS;
    for (const key of new Set([...wanted.keys(), ...stored.keys()])) {
      const value = wanted.get(key);
      const [a, b] = [value, stored.get(key)].map(each => essenceOf(each, isPositionDue));
      if (isDeepStrictEqual(a, b)) continue;
      const op: KeyOp = value ? { kind: 'put', value, lease: 0n } : deleteOf();
      if (!(await writer.writeOwnKey(key, op))) return;
      if (value) stored.set(key, value);
      else stored.delete(key);
    }
  }

  async #readStored(): Promise<Values> {
    const { client, checkpointKey } = this.#options;
    const { kvs } = await client.range(keysUnder(copiesPrefix(checkpointKey)));
    return new Map(kvs.map(kv => [toByteString(kv.key ?? EMPTY_BYTES), kv.value ?? EMPTY_BYTES]));
  }

  #findWanted(): Values {
    const { client, state, checkpointPrefix, checkpointKey } = this.#options;
    const wanted: Values = new Map();
    for (const root of sharedPrefixesOf(checkpointPrefix))
      for (const [key, { value }] of [...state.scanKeys(root, prefixEnd(root))]) {
        const isNamedSo = nestedPrefixOf(key.slice(root.length)) !== undefined;
        const checkpoint = isNamedSo ? tryDecodeCheckpoint(value) : undefined;
        // The checkpoint of the destination is this pair's own, from before a failback.
        if (checkpoint === undefined || checkpoint.clusterId === client.clusterId) continue;
        const copy = copyKey(checkpointKey, checkpoint);
        const learner = state.getKey((key + LEARNER_SUFFIX) as ByteString)?.value;
        wanted.set(copy, transition(checkpoint, portable(checkpoint)));
        if (learner) wanted.set((copy + LEARNER_SUFFIX) as ByteString, Buffer.from(learner));
      }
    return wanted;
  }
}

/** A checkpoint's first position always counts. */
function essenceOf(value: Uint8Array | undefined, withPosition: boolean): unknown {
  const checkpoint = value && tryDecodeCheckpoint(value);
  if (checkpoint === undefined || withPosition) return value && toByteString(value);
  return { ...checkpoint, index: checkpoint.index > 0, term: 0, revision: 0, known: undefined };
}
