import * as z from 'zod';
import { EMPTY_BYTES, toByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { VIRTUAL_NAME_PREFIX } from '../../base/model/changes.ts';
import { decodeJson, HEX_ID } from '../../base/util/stored-json.ts';
import { tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { readOwnKeys } from '../../checkpoint/own-keys.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import type { ClusterView, Following } from './decide.ts';
import { decodePrimaryRecord, type PrimaryRecord, type Roles } from './record.ts';

const MAX_KEYS = 10_000;
const ID = '([0-9a-f]{1,16})';
const RECORD_NAME = new RegExp(`^primary/${ID}-${ID}$`);
const CHECKPOINT_NAME = new RegExp(`^${ID}$`);
const VIRTUAL_NAME = new RegExp(`^${VIRTUAL_NAME_PREFIX}${ID}-\\d+(-promoting)?$`);
/** A replica's rehearsal leaves this key (src/replica/records/promotion-key.ts). */
const REHEARSAL_NAME = 'promoted-replica';
const REHEARSAL = z.object({ format: z.literal(2), source: HEX_ID, standby: HEX_ID });
const VERSIONED = z.object({ format: z.number() });

type Reader = Pick<EtcdClient, 'range' | 'memberList' | 'status'>;
type Members = pb.MemberListResponse['members'];

/**
 * Reads what a cluster says about its role, in either mode. The login needs only read access to the
 * checkpoint prefix. The read is linearizable, so it fails at a cluster without a leader.
 *
 * @param members the member list, if the caller has just read it
 */
export async function readClusterView(
  client: Reader,
  checkpointPrefix: string,
  members?: Members,
): Promise<ClusterView & { readonly clusterId: bigint }> {
  // A promotion writes its key before it removes the virtual members, so this order misses neither.
  const follows = await readVirtualLeader(client, members ?? (await client.memberList()).members);
  const prefix = utf8ToByteString(checkpointPrefix);
  const { header, kvs } = await readOwnKeys(client, prefix, tellsRole, MAX_KEYS);
  const clusterId = toId(header?.cluster_id);
  const records: PrimaryRecord[] = [];
  const unreadable: Roles[] = [];
  for (const row of kvs) {
    const name = toByteString(row.key ?? EMPTY_BYTES).slice(prefix.length);
    const value = row.value ?? EMPTY_BYTES;
    const [, first, second] = RECORD_NAME.exec(name) ?? [];
    if (first !== undefined && second !== undefined) {
      const record = decodePrimaryRecord(value);
      if (record !== undefined) records.push(record);
      else unreadable.push({ primary: HEX_ID.parse(first), standby: HEX_ID.parse(second) });
    } else if (CHECKPOINT_NAME.test(name)) {
      const state = stateOfCheckpoint(value);
      if (state !== undefined) follows.push({ source: HEX_ID.parse(name), state });
    } else if (name === REHEARSAL_NAME) {
      const mark = decodeJson(REHEARSAL, value);
      if (mark?.standby === clusterId) follows.push({ source: mark.source, state: 'rehearsing' });
    }
  }
  return { clusterId, records, unreadable, follows, term: toNumber(header?.raft_term) };
}

function tellsRole(name: string): boolean {
  return RECORD_NAME.test(name) || CHECKPOINT_NAME.test(name) || name === REHEARSAL_NAME;
}

function stateOfCheckpoint(value: Uint8Array): Following['state'] | undefined {
  const checkpoint = tryDecodeCheckpoint(value);
  // `promote --standby-only` uses a format of its own until it ends. A manual promotion puts text.
  if (checkpoint === undefined) return decodeJson(VERSIONED, value) && 'promoting';
  const { opening, successor } = checkpoint;
  if (opening === undefined) return successor === undefined ? 'following' : undefined;
  if (opening.kind === 'rehearsing') return 'rehearsing';
  return opening.openMs === undefined ? 'promoting' : undefined;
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
