import {
  bool,
  bytes,
  type Codec,
  type Decoded,
  type Input,
  int,
  int64,
  message,
  nested,
  repeated,
  uint64,
} from './codec.ts';

/* The messages of the KV and Watch services: etcdserverpb/rpc.proto and mvccpb/kv.proto. */

export const ResponseHeader = message({
  clusterId: [1, uint64],
  memberId: [2, uint64],
  revision: [3, int],
  raftTerm: [4, int],
});
export const header = [1, nested(() => ResponseHeader)] as const;
export const HeaderOnly = message({ header });

export const KeyValue = message({
  key: [1, bytes],
  createRevision: [2, int],
  modRevision: [3, int],
  version: [4, int],
  value: [5, bytes],
  lease: [6, int64],
});
export type KeyValue = Decoded<typeof KeyValue>;
const keyValue = nested(() => KeyValue);

export const SortOrder = { None: 0, Ascend: 1, Descend: 2 } as const;
/** By RangeRequest.SortTarget. */
export const SORT_TARGETS = ['key', 'version', 'createRevision', 'modRevision', 'value'] as const;

export const RangeRequest = message({
  key: [1, bytes],
  rangeEnd: [2, bytes],
  limit: [3, int],
  revision: [4, int],
  sortOrder: [5, int],
  sortTarget: [6, int],
  serializable: [7, bool],
  keysOnly: [8, bool],
  countOnly: [9, bool],
  minModRevision: [10, int],
  maxModRevision: [11, int],
  minCreateRevision: [12, int],
  maxCreateRevision: [13, int],
});
export type RangeRequest = Decoded<typeof RangeRequest>;

export const RangeResponse = message({
  header,
  kvs: [2, repeated(keyValue)],
  more: [3, bool],
  count: [4, int],
});

export const PutRequest = message({
  key: [1, bytes],
  value: [2, bytes],
  lease: [3, int64],
  prevKv: [4, bool],
  ignoreValue: [5, bool],
  ignoreLease: [6, bool],
});
export type PutRequest = Decoded<typeof PutRequest>;

export const PutResponse = message({ header, prevKv: [2, keyValue] });

export const DeleteRangeRequest = message({
  key: [1, bytes],
  rangeEnd: [2, bytes],
  prevKv: [3, bool],
});
export type DeleteRangeRequest = Decoded<typeof DeleteRangeRequest>;

export const DeleteRangeResponse = message({
  header,
  deleted: [2, int],
  prevKvs: [3, repeated(keyValue)],
});

export const CompareResult = { Equal: 0, Greater: 1, Less: 2, NotEqual: 3 } as const;
export const CompareTarget = { Version: 0, Create: 1, Mod: 2, Value: 3, Lease: 4 } as const;

/** The operands have the names of the KeyValue fields that they are compared with. */
const Compare = message({
  result: [1, int],
  target: [2, int],
  key: [3, bytes],
  version: [4, int],
  createRevision: [5, int],
  modRevision: [6, int],
  value: [7, bytes],
  lease: [8, int64],
  rangeEnd: [64, bytes],
});
export type Compare = Decoded<typeof Compare>;

export interface RequestOp {
  readonly range: RangeRequest | undefined;
  readonly put: PutRequest | undefined;
  readonly deleteRange: DeleteRangeRequest | undefined;
  readonly txn: TxnRequest | undefined;
}

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}

interface OpInput {
  readonly range?: Input<typeof RangeRequest> | undefined;
  readonly put?: Input<typeof PutRequest> | undefined;
  readonly deleteRange?: Input<typeof DeleteRangeRequest> | undefined;
  readonly txn?: TxnInput | undefined;
}

interface TxnInput {
  readonly compare?: readonly Input<typeof Compare>[] | undefined;
  readonly success?: readonly OpInput[] | undefined;
  readonly failure?: readonly OpInput[] | undefined;
}

const RequestOp: Codec<RequestOp, OpInput> = message({
  range: [1, nested(() => RangeRequest)],
  put: [2, nested(() => PutRequest)],
  deleteRange: [3, nested(() => DeleteRangeRequest)],
  txn: [4, nested(() => TxnRequest)],
});

export const TxnRequest: Codec<TxnRequest, TxnInput> = message({
  compare: [1, repeated(nested(() => Compare))],
  success: [2, repeated(nested(() => RequestOp))],
  failure: [3, repeated(nested(() => RequestOp))],
});

export interface ResponseOp {
  readonly range?: Input<typeof RangeResponse> | undefined;
  readonly put?: Input<typeof PutResponse> | undefined;
  readonly deleteRange?: Input<typeof DeleteRangeResponse> | undefined;
  readonly txn?: TxnResponse | undefined;
}

export interface TxnResponse {
  readonly header: Input<typeof ResponseHeader> | undefined;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}

const ResponseOp: Codec<ResponseOp> = message({
  range: [1, nested(() => RangeResponse)],
  put: [2, nested(() => PutResponse)],
  deleteRange: [3, nested(() => DeleteRangeResponse)],
  txn: [4, nested(() => TxnResponse)],
});

export const TxnResponse: Codec<TxnResponse> = message({
  header,
  succeeded: [2, bool],
  responses: [3, repeated(nested(() => ResponseOp))],
});

export const CompactionRequest = message({ revision: [1, int] });

/** Also WatchCreateRequest.FilterType, which names the type to leave out. */
export const EventType = { Put: 0, Delete: 1 } as const;

const WatchCreateRequest = message({
  key: [1, bytes],
  rangeEnd: [2, bytes],
  startRevision: [3, int],
  progressNotify: [4, bool],
  filters: [5, repeated(int)],
  prevKv: [6, bool],
  watchId: [7, int],
});
export type WatchCreateRequest = Decoded<typeof WatchCreateRequest>;

const WatchCancelRequest = message({ watchId: [1, int] });
export const Empty = message({});

export const WatchRequest = message({
  create: [1, nested(() => WatchCreateRequest)],
  cancel: [2, nested(() => WatchCancelRequest)],
  progress: [3, nested(() => Empty)],
});

export const Event = message({ type: [1, int], kv: [2, keyValue], prevKv: [3, keyValue] });

export const WatchResponse = message({
  header,
  watchId: [2, int],
  created: [3, bool],
  canceled: [4, bool],
  compactRevision: [5, int],
  cancelReason: [6, bytes],
  events: [11, repeated(nested(() => Event))],
});
