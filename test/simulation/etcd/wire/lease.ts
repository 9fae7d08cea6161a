import { bool, bytes, type Decoded, int, int64, message, nested, repeated } from './codec.ts';
import { header } from './kv.ts';

/* The messages of the Lease service, and of leasepb/lease.proto. Times are in seconds. */

/** A row of the `lease` bucket. `remainingTtl` is 0 without a checkpoint. */
export const Lease = message({ id: [1, int64], ttl: [2, int], remainingTtl: [3, int] });
export type Lease = Decoded<typeof Lease>;

/** LeaseRevokeRequest, LeaseKeepAliveRequest and LeaseStatus. */
export const LeaseId = message({ id: [1, int64] });

export const LeaseGrantRequest = message({ ttl: [1, int], id: [2, int64] });

/** LeaseGrantResponse and LeaseKeepAliveResponse. */
export const LeaseTtlResponse = message({ header, id: [2, int64], ttl: [3, int] });

export const TimeToLiveRequest = message({ id: [1, int64], keys: [2, bool] });

export const TimeToLiveResponse = message({
  header,
  id: [2, int64],
  ttl: [3, int],
  grantedTtl: [4, int],
  keys: [5, repeated(bytes)],
});

export const LeasesResponse = message({ header, leases: [2, repeated(nested(() => LeaseId))] });

const Checkpoint = message({ id: [1, int64], remainingTtl: [2, int] });
export const CheckpointRequest = message({ checkpoints: [1, repeated(nested(() => Checkpoint))] });

export const InternalRequest = message({ timeToLive: [1, nested(() => TimeToLiveRequest)] });
export const InternalResponse = message({ timeToLive: [1, nested(() => TimeToLiveResponse)] });
