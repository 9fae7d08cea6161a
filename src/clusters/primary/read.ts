import * as z from 'zod';
import {
  type ByteString,
  EMPTY_BYTES,
  prefixEnd,
  toByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { type StateReader, VIRTUAL_NAME_PREFIX } from '../../base/model/changes.ts';
import { decodeJson, HEX_ID } from '../../base/util/stored-json.ts';
import { tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { readOwnKeys } from '../../checkpoint/own-keys.ts';
import { isUnfiltered, ownsAllKeys } from '../../checkpoint/scope.ts';
import { promotionRecordOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import type { ClusterView, Following, PairFacts } from './decide.ts';
import { decodePrimaryRecord } from './record.ts';
import type { ClusterReading } from './roles.ts';

const MAX_KEYS = 10_000;
const ID = '([0-9a-f]{1,16})';
/** Each name may begin with the rest of a longer checkpoint prefix, which is the first group. */
const RECORD_NAME = new RegExp(`^(.*)primary/${ID}-${ID}$`, 's');
const CHECKPOINT_NAME = new RegExp(`^(|.*[^0-9a-f])${ID}$`, 's');
const REHEARSAL_NAME = /^(.*)promoted-replica$/s;
/** Matches the keys below a checkpoint, and words that merely end like an ID. */
const NOT_NESTED = /[0-9a-f]{8}\/|[^0-9a-f][0-9a-f]{1,7}$/;
const VIRTUAL_NAME = new RegExp(`^${VIRTUAL_NAME_PREFIX}${ID}-\\d+(-promoting)?$`);
/** A replica's rehearsal leaves this key (src/replica/records/promotion-key.ts). */
const REHEARSAL = z.object({ format: z.literal(2), source: HEX_ID, standby: HEX_ID });
const VERSIONED = z.object({ format: z.number() });

type Reader = Pick<EtcdClient, 'range' | 'memberList' | 'status'>;
type Members = pb.MemberListResponse['members'];

interface ViewOptions {
  /** The member list, if the caller has just read it. */
  readonly members?: Members;
  /** True to include the pairs whose checkpoint prefix begins with this one. */
  readonly readsNested?: boolean;
}

/**
 * Reads what a cluster says about its role, in either mode. The login needs only read access to the
 * checkpoint prefix. The read is linearizable, so it fails at a cluster without a leader.
 */
export async function readClusterView(
  client: Reader,
  checkpointPrefix: string,
  { members, readsNested = false }: ViewOptions = {},
): Promise<ClusterView & { readonly clusterId: bigint }> {
  // A promotion writes its key before it removes the virtual members, so this order misses neither.
  const led = await readVirtualLeader(client, members ?? (await client.memberList()).members);
  const prefix = utf8ToByteString(checkpointPrefix);
  const isWanted = (name: string): boolean => {
    const nested = nestedPrefixOf(name);
    return nested === '' || (nested !== undefined && readsNested);
  };
  const { header, kvs } = await readOwnKeys(client, prefix, isWanted, MAX_KEYS);
  const clusterId = toId(header?.cluster_id);
  const pairs = new Map<string, PairFacts>();
  for (const row of kvs) {
    const name = toByteString(row.key ?? EMPTY_BYTES).slice(prefix.length);
    const pair = checkpointPrefix + Buffer.from(nestedPrefixOf(name) ?? '', 'latin1').toString();
    pairs.set(
      pair,
      join([pairs.get(pair) ?? {}, factsIn(name, row.value ?? EMPTY_BYTES, clusterId)]),
    );
  }
  const facts = join([{ follows: led }, ...pairs.values()]);
  const [term, revision] = [toNumber(header?.raft_term), toNumber(header?.revision)];
  return { clusterId, ...facts, pairs, term, revision };
}

/** Reads what `decideRoles` needs of a cluster, through its client port. */
export async function readCluster(
  client: Reader,
  checkpointPrefix: string,
): Promise<ClusterReading> {
  const { members } = await client.memberList();
  return {
    view: await readClusterView(client, checkpointPrefix, { members }),
    memberUrls: members.flatMap(({ clientURLs }) => (clientURLs?.length ? [clientURLs] : [])),
    hasLearner: members.some(({ isLearner, clientURLs }) => isLearner && !clientURLs?.length),
  };
}

/** Reads only the primary records of a cluster, for a caller that has no use for its members. */
export async function readRecords(
  client: Pick<EtcdClient, 'range'>,
  prefix: ByteString,
): Promise<Pick<PairFacts, 'records'> & { readonly clusterId: bigint }> {
  const { header, kvs } = await readOwnKeys(client, prefix, name => RECORD_NAME.test(name));
  const records = kvs.flatMap(({ value }) => decodePrimaryRecord(value ?? EMPTY_BYTES) ?? []);
  return { clusterId: toId(header?.cluster_id), records };
}

/** True if a local copy of a cluster's keys shows that all of it is a standby in a rehearsal. */
export function showsRehearsal(
  state: Pick<StateReader, 'liveKeys' | 'getKey'>,
  checkpointPrefix: string,
  clusterId: bigint,
): boolean {
  const prefix = utf8ToByteString(checkpointPrefix);
  return state.liveKeys(prefix, prefixEnd(prefix)).some(key => {
    const name = key.slice(prefix.length);
    if (nestedPrefixOf(name) !== '') return false;
    const { follows = [] } = factsIn(name, state.getKey(key)?.value ?? EMPTY_BYTES, clusterId);
    return follows.some(each => each.state === 'rehearsing' && !each.isPartial);
  });
}

/** Returns the checkpoint prefix, if a promotion or rehearsal of this cluster writes such a key. */
export function prefixOfPromotionKey(key: ByteString, clusterId: bigint): ByteString | undefined {
  // A record's name has the lower ID first, whichever cluster is the primary.
  const [, prefix, ...ids] = RECORD_NAME.exec(key) ?? [];
  const found = ids.includes(clusterId.toString(16)) ? prefix : REHEARSAL_NAME.exec(key)?.[1];
  return found as ByteString | undefined;
}

/** Returns undefined if a key of this name says nothing about a role. */
export function nestedPrefixOf(name: string): string | undefined {
  const [, ofRecord] = RECORD_NAME.exec(name) ?? REHEARSAL_NAME.exec(name) ?? [];
  const [, nested] = CHECKPOINT_NAME.exec(name) ?? [];
  return ofRecord ?? (nested === '' || !NOT_NESTED.test(name) ? nested : undefined);
}

function factsIn(name: string, value: Uint8Array, clusterId: bigint): Partial<PairFacts> {
  const [, , first, second] = RECORD_NAME.exec(name) ?? [];
  if (first !== undefined && second !== undefined) {
    const record = decodePrimaryRecord(value);
    if (record !== undefined) return { records: [record] };
    return { unreadable: [{ primary: HEX_ID.parse(first), standby: HEX_ID.parse(second) }] };
  }
  if (REHEARSAL_NAME.test(name)) {
    const rehearsal = decodeJson(REHEARSAL, value);
    return rehearsal?.standby === clusterId
      ? { follows: [{ source: rehearsal.source, state: 'rehearsing' }] }
      : {};
  }
  const source = HEX_ID.parse(CHECKPOINT_NAME.exec(name)?.[2]);
  const checkpoint = tryDecodeCheckpoint(value);
  // `promote --standby-only` uses a format of its own until it ends. A manual promotion puts text.
  const state = checkpoint ? stateOf(checkpoint) : decodeJson(VERSIONED, value) && 'promoting';
  const isPartial = checkpoint && isPartialCopy(checkpoint);
  return state ? { follows: [{ source, state, ...(isPartial && { isPartial }) }] } : {};
}

function join(parts: readonly Partial<PairFacts>[]): PairFacts {
  return {
    records: parts.flatMap(({ records = [] }) => records),
    unreadable: parts.flatMap(({ unreadable = [] }) => unreadable),
    follows: parts.flatMap(({ follows = [] }) => follows),
  };
}

function stateOf(checkpoint: Checkpoint): Following['state'] | undefined {
  const promotionRecord = promotionRecordOf(checkpoint);
  if (promotionRecord === undefined)
    return checkpoint.successor === undefined ? 'following' : undefined;
  if (promotionRecord.kind === 'rehearsing') return 'rehearsing';
  return promotionRecord.openMs === undefined ? 'promoting' : undefined;
}

/** A failback proves that the source has been this cluster's standby. */
function isPartialCopy(checkpoint: Checkpoint): boolean {
  const { followsFailback } = checkpoint.policy;
  return !followsFailback && !(isUnfiltered(checkpoint) && ownsAllKeys(checkpoint));
}

/** A primary has virtual members too while a switchover begins, but one of its own members leads it. */
async function readVirtualLeader(client: Reader, members: Members): Promise<Following[]> {
  const names = members.map(({ name }) => VIRTUAL_NAME.exec(name ?? ''));
  const source = names.find(Boolean)?.[1];
  if (source === undefined) return [];
  // Some releases tell only root who leads. The cluster then counts as a standby, which is the safe side.
  const status = await unlessDenied(client.status());
  const leader = toId(status?.leader);
  const isSelfLed = members.some(
    ({ ID, clientURLs }, i) => toId(ID) === leader && !names[i] && clientURLs?.length,
  );
  if (isSelfLed) return [];
  const state = names.some(name => name?.[2]) ? 'promoting' : 'following';
  return [
    { source: HEX_ID.parse(source), state, ...(status === undefined && { isAssumed: true }) },
  ];
}
