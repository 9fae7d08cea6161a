import { createHash } from 'node:crypto';
import { Writer } from '../../../../src/etcd/wire/cursor.ts';
import { CLUSTER_VERSION } from '../applied-state.ts';
import { DATABASE_BYTES, encodeDatabase, loseKeyPage, QUOTA_BYTES } from '../database.ts';
import { etcdError } from '../errors.ts';
import type { ModelMember } from '../member.ts';
import {
  AlarmAction,
  AlarmRequest,
  AlarmResponse,
  AlarmType,
  HashKvRequest,
  HashKvResponse,
  StatusResponse,
} from '../wire/admin.ts';
import { Empty, HeaderOnly } from '../wire/kv.ts';
import { accessOf } from './caller.ts';
import { headerOf, type Service, throughRaft, unary } from './service.ts';

const SNAPSHOT_CHUNK_BYTES = 32 * 1024;

export const MAINTENANCE_SERVICE: Service = {
  'Maintenance/Status': unary(Empty, StatusResponse, (member, _, call) => {
    accessOf(member, call).requireLogin();
    return {
      header: headerOf(member),
      version: member.cluster.release,
      storageVersion: CLUSTER_VERSION,
      dbSize: DATABASE_BYTES,
      dbSizeInUse: DATABASE_BYTES,
      dbSizeQuota: QUOTA_BYTES,
      leader: member.leader,
      raftIndex: member.log.commit,
      raftTerm: member.term,
      raftAppliedIndex: member.applied,
      isLearner: member.isLearner,
      errors: errorsOf(member),
    };
  }),

  'Maintenance/Alarm': unary(AlarmRequest, AlarmResponse, (member, alarm, call) => {
    if (alarm.action === AlarmAction.Get) accessOf(member, call).requireLogin();
    else accessOf(member, call).requireAdmin();
    if (alarm.action === AlarmAction.Activate) member.note('alarm requested');
    return throughRaft(member, call, { alarm });
  }),

  'Maintenance/HashKV': unary(HashKvRequest, HashKvResponse, (member, { revision }, call) => {
    accessOf(member, call).requireAdmin();
    return { ...member.hashes.at(member.state.store, revision), header: headerOf(member) };
  }),

  // The product calls this only to have the file read, and ignores the hash.
  'Maintenance/Hash': unary(Empty, HeaderOnly, (member, _, call) => {
    accessOf(member, call).requireAdmin();
    return { header: headerOf(member) };
  }),

  'Maintenance/Defragment': unary(Empty, Empty, (member, _, call) => {
    accessOf(member, call).requireAdmin();
    return {};
  }),

  'Maintenance/Snapshot': (member, call) => async () => {
    accessOf(member, call).requireAdmin();
    const database = await encodeDatabase(member.state, member.appliedPosition);
    if (member.isDamaged) loseKeyPage(database);
    for (let start = 0; start < database.length; start += SNAPSHOT_CHUNK_BYTES) {
      const blob = database.subarray(start, start + SNAPSHOT_CHUNK_BYTES);
      call.write(snapshotResponse(blob, database.length - start - blob.length));
    }
    call.end(snapshotResponse(createHash('sha256').update(database).digest(), 0));
  },
};

/** SnapshotResponse { 2 remaining_bytes, 3 blob } */
function snapshotResponse(blob: Uint8Array, remainingBytes: number): Uint8Array {
  return new Writer().uintField(2, remainingBytes).bytesField(3, blob).take();
}

function errorsOf({ hasLeader, state }: ModelMember): string[] {
  const alarms = state.alarms.map(
    ({ memberId, type }) =>
      `memberID:${memberId} alarm:${type === AlarmType.NoSpace ? 'NOSPACE' : 'CORRUPT'} `,
  );
  return hasLeader ? alarms : [etcdError('noLeader').details, ...alarms];
}
