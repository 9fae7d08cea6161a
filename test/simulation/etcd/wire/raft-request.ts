import { AlarmRequest } from './admin.ts';
import {
  AuthenticateRequest,
  ChangePasswordRequest,
  GrantPermissionRequest,
  Named,
  RevokePermissionRequest,
  UserAddRequest,
  UserAndRole,
} from './auth.ts';
import { bytes, type Decoded, int, message, nested, repeated, uint64 } from './codec.ts';
import { CompactionRequest, DeleteRangeRequest, Empty, PutRequest, TxnRequest } from './kv.ts';
import { CheckpointRequest, LeaseGrantRequest, LeaseId } from './lease.ts';

const RequestHeader = message({ id: [1, uint64], user: [2, bytes], authRevision: [3, int] });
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
  authEnable: [1000, nested(() => Empty)],
  authDisable: [1011, nested(() => Empty)],
  authenticate: [1012, nested(() => AuthenticateRequest)],
  authStatus: [1013, nested(() => Empty)],
  userAdd: [1100, nested(() => UserAddRequest)],
  userDelete: [1101, nested(() => Named)],
  userGet: [1102, nested(() => Named)],
  userChangePassword: [1103, nested(() => ChangePasswordRequest)],
  userGrantRole: [1104, nested(() => UserAndRole)],
  userRevokeRole: [1105, nested(() => UserAndRole)],
  userList: [1106, nested(() => Empty)],
  roleList: [1107, nested(() => Empty)],
  roleAdd: [1200, nested(() => Named)],
  roleDelete: [1201, nested(() => Named)],
  roleGet: [1202, nested(() => Named)],
  roleGrantPermission: [1203, nested(() => GrantPermissionRequest)],
  roleRevokePermission: [1204, nested(() => RevokePermissionRequest)],
  clusterVersion: [1300, nested(() => ClusterVersion)],
  memberAttributes: [1301, nested(() => MemberAttributes)],
});
export type RaftRequest = Decoded<typeof RaftRequest>;
