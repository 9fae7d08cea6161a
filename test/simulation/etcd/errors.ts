import { status } from '@grpc/grpc-js';

/** Has the fields of grpc-js's ServiceError that callers read. */
export class GrpcError extends Error {
  readonly code: number;
  readonly details: string;

  constructor(code: number, details: string) {
    super(details);
    this.code = code;
    this.details = details;
  }
}

/** api/v3rpc/rpctypes/error.go. */
const ERRORS = {
  emptyKey: [status.INVALID_ARGUMENT, 'key is not provided'],
  keyNotFound: [status.INVALID_ARGUMENT, 'key not found'],
  valueProvided: [status.INVALID_ARGUMENT, 'value is provided'],
  leaseProvided: [status.INVALID_ARGUMENT, 'lease is provided'],
  tooManyOps: [status.INVALID_ARGUMENT, 'too many operations in txn request'],
  duplicateKey: [status.INVALID_ARGUMENT, 'duplicate key given in txn request'],
  invalidSortOption: [status.INVALID_ARGUMENT, 'invalid sort option'],
  requestTooLarge: [status.INVALID_ARGUMENT, 'request is too large'],
  permissionNotGiven: [status.INVALID_ARGUMENT, 'permission not given'],
  userEmpty: [status.INVALID_ARGUMENT, 'user name is empty'],
  roleEmpty: [status.INVALID_ARGUMENT, 'role name is empty'],
  authFailed: [status.INVALID_ARGUMENT, 'authentication failed, invalid user ID or password'],
  oldAuthRevision: [status.INVALID_ARGUMENT, 'revision of auth store is old'],
  invalidAuthManagement: [status.INVALID_ARGUMENT, 'invalid auth management'],
  invalidToken: [status.UNAUTHENTICATED, 'invalid auth token'],
  permissionDenied: [status.PERMISSION_DENIED, 'permission denied'],
  compacted: [status.OUT_OF_RANGE, 'mvcc: required revision has been compacted'],
  futureRevision: [status.OUT_OF_RANGE, 'mvcc: required revision is a future revision'],
  noSpace: [status.RESOURCE_EXHAUSTED, 'mvcc: database space exceeded'],
  corrupt: [status.DATA_LOSS, 'corrupt cluster'],
  leaseNotFound: [status.NOT_FOUND, 'requested lease not found'],
  leaseExists: [status.FAILED_PRECONDITION, 'lease already exists'],
  leaseTtlTooLarge: [status.OUT_OF_RANGE, 'too large lease TTL'],
  memberExists: [status.FAILED_PRECONDITION, 'member ID already exist'],
  peerUrlExists: [status.FAILED_PRECONDITION, 'Peer URLs already exists'],
  memberNotFound: [status.NOT_FOUND, 'member not found'],
  notLearner: [status.FAILED_PRECONDITION, 'can only promote a learner member'],
  tooManyLearners: [status.FAILED_PRECONDITION, 'too many learner members in cluster'],
  notForLearner: [status.FAILED_PRECONDITION, 'rpc not supported for learner'],
  authNotEnabled: [status.FAILED_PRECONDITION, 'authentication is not enabled'],
  noRootUser: [status.FAILED_PRECONDITION, 'root user does not exist'],
  noRootRole: [status.FAILED_PRECONDITION, 'root user does not have root role'],
  userExists: [status.FAILED_PRECONDITION, 'user name already exists'],
  userNotFound: [status.FAILED_PRECONDITION, 'user name not found'],
  roleExists: [status.FAILED_PRECONDITION, 'role name already exists'],
  roleNotFound: [status.FAILED_PRECONDITION, 'role name not found'],
  roleNotGranted: [status.FAILED_PRECONDITION, 'role is not granted to the user'],
  permissionNotGranted: [status.FAILED_PRECONDITION, 'permission is not granted to the role'],
  noLeader: [status.UNAVAILABLE, 'no leader'],
  timeout: [status.UNAVAILABLE, 'request timed out'],
  unhealthy: [status.UNAVAILABLE, 'unhealthy cluster'],
} as const;

export function etcdError(name: keyof typeof ERRORS): GrpcError {
  const [code, text] = ERRORS[name];
  return new GrpcError(code, `etcdserver: ${text}`);
}

/** Returns an error that etcd would send to its client. Any other is a fault, and is thrown again. */
export function asGrpcError(error: unknown): GrpcError {
  if (error instanceof GrpcError) return error;
  throw error;
}
