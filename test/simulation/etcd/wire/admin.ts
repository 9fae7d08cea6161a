import { bool, bytes, type Decoded, int, message, nested, repeated, uint64 } from './codec.ts';
import { header } from './kv.ts';

/* The messages of the Cluster and Maintenance services. */

const Member = message({
  id: [1, uint64],
  name: [2, bytes],
  peerUrls: [3, repeated(bytes)],
  clientUrls: [4, repeated(bytes)],
  isLearner: [5, bool],
});
const member = nested(() => Member);

export const MemberListRequest = message({ linearizable: [1, bool] });
/** Also MemberRemoveResponse. */
export const MemberListResponse = message({ header, members: [2, repeated(member)] });
export const MemberAddRequest = message({ peerUrls: [1, repeated(bytes)], isLearner: [2, bool] });
export const MemberAddResponse = message({
  header,
  member: [2, member],
  members: [3, repeated(member)],
});
export const MemberRemoveRequest = message({ id: [1, uint64] });

export const StatusResponse = message({
  header,
  version: [2, bytes],
  dbSize: [3, int],
  leader: [4, uint64],
  raftIndex: [5, int],
  raftTerm: [6, int],
  raftAppliedIndex: [7, int],
  errors: [8, repeated(bytes)],
  dbSizeInUse: [9, int],
  isLearner: [10, bool],
  storageVersion: [11, bytes],
  dbSizeQuota: [12, int],
});

export const HashKvRequest = message({ revision: [1, int] });
export const HashKvResponse = message({
  header,
  hash: [2, int],
  compactRevision: [3, int],
  hashRevision: [4, int],
});

export const AlarmAction = { Get: 0, Activate: 1, Deactivate: 2 } as const;
export const AlarmType = { None: 0, NoSpace: 1, Corrupt: 2 } as const;

export const Alarm = message({ memberId: [1, uint64], type: [2, int] });
export type Alarm = Decoded<typeof Alarm>;
export const AlarmRequest = message({ action: [1, int], memberId: [2, uint64], type: [3, int] });
export const AlarmResponse = message({ header, alarms: [2, repeated(nested(() => Alarm))] });
