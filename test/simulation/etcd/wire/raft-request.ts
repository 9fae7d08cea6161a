import { AlarmRequest } from './admin.ts';
import { bytes, type Decoded, message, nested, repeated, uint64 } from './codec.ts';
import { CompactionRequest, DeleteRangeRequest, Empty, PutRequest, TxnRequest } from './kv.ts';
import { CheckpointRequest, LeaseGrantRequest, LeaseId } from './lease.ts';

const RequestHeader = message({ id: [1, uint64] });
const ClusterVersion = message({ version: [1, bytes] });
const Attributes = message({ name: [1, bytes], clientUrls: [2, repeated(bytes)] });
const MemberAttributes = message({
  memberId: [1, uint64],
  attributes: [2, nested(() => Attributes)],
});

/** InternalRaftRequest, which is the data of a normal entry. */
export const RaftRequest = message({
  put: [4, nested(() => PutRequest)],
  deleteRange: [5, nested(() => DeleteRangeRequest)],
  txn: [6, nested(() => TxnRequest)],
  compaction: [7, nested(() => CompactionRequest)],
  leaseGrant: [8, nested(() => LeaseGrantRequest)],
  leaseRevoke: [9, nested(() => LeaseId)],
  alarm: [10, nested(() => AlarmRequest)],
  leaseCheckpoint: [11, nested(() => CheckpointRequest)],
  header: [100, nested(() => RequestHeader)],
  authStatus: [1013, nested(() => Empty)],
  userList: [1106, nested(() => Empty)],
  roleList: [1107, nested(() => Empty)],
  roleGrantPermission: [1203, nested(() => Empty)],
  clusterVersion: [1300, nested(() => ClusterVersion)],
  memberAttributes: [1301, nested(() => MemberAttributes)],
});
export type RaftRequest = Decoded<typeof RaftRequest>;
