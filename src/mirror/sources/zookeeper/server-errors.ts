import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import { SyncerError } from '../../../base/errors/errors.ts';

/** The values of KeeperException.Code that the client acts on before it raises an error. */
export const Code = {
  Ok: 0,
  Marshalling: -5,
  Unimplemented: -6,
  NoNode: -101,
  Throttled: -127,
} as const;

type ServerError = readonly [name: string, code: ErrorCode, meaning: string];

/** The server or the session is at fault: a new session, perhaps on another server, may succeed. */
const RETRY = 'ZOOKEEPER_RETRY';
/** The request itself is rejected, and would be by every server. */
const REFUSED = 'SOURCE_REFUSED';

/** All errors in KeeperException.Code of ZooKeeper 3.9. */
const SERVER_ERRORS: ReadonlyMap<number, ServerError> = new Map<number, ServerError>([
  [-1, ['SYSTEMERROR', RETRY, 'the server had an internal error']],
  [-2, ['RUNTIMEINCONSISTENCY', RETRY, 'the server found a runtime inconsistency']],
  [-3, ['DATAINCONSISTENCY', RETRY, 'the server found its data inconsistent']],
  [-4, ['CONNECTIONLOSS', RETRY, 'a connection was lost']],
  // FinalRequestProcessor answers any unexpected exception with this code.
  [-5, ['MARSHALLINGERROR', RETRY, 'the server failed to process the request; see its log']],
  [-6, ['UNIMPLEMENTED', REFUSED, 'the server does not implement this operation']],
  [-7, ['OPERATIONTIMEOUT', RETRY, 'the operation timed out']],
  [-8, ['BADARGUMENTS', REFUSED, 'the path or another argument is invalid']],
  [-12, ['UNKNOWNSESSION', RETRY, 'the server does not know the session']],
  [-13, ['NEWCONFIGNOQUORUM', RETRY, 'the new configuration has no quorum yet']],
  [-14, ['RECONFIGINPROGRESS', RETRY, 'a reconfiguration is in progress']],
  [-100, ['APIERROR', REFUSED, 'the request is invalid']],
  [-101, ['NONODE', REFUSED, 'the node or its parent does not exist']],
  [-102, ['NOAUTH', 'SOURCE_PERMISSION', 'its ACL does not allow this for --source-user']],
  [-103, ['BADVERSION', REFUSED, 'the version of the node does not match']],
  [-108, ['NOCHILDRENFOREPHEMERALS', REFUSED, 'an ephemeral node cannot have children']],
  [-110, ['NODEEXISTS', REFUSED, 'the node already exists']],
  [-111, ['NOTEMPTY', REFUSED, 'the node has children']],
  [-112, ['SESSIONEXPIRED', RETRY, 'the session has expired']],
  [-113, ['INVALIDCALLBACK', REFUSED, 'the callback is invalid']],
  [-114, ['INVALIDACL', REFUSED, 'the ACL is invalid']],
  [-115, ['AUTHFAILED', 'SOURCE_UNAUTHORISED', 'check --source-user and its password']],
  [-118, ['SESSIONMOVED', RETRY, 'the session has moved to another server']],
  [-119, ['NOTREADONLY', RETRY, 'the server is read-only because it has no quorum']],
  [
    -120,
    ['EPHEMERALONLOCALSESSION', REFUSED, 'set localSessionsUpgradingEnabled=true on the server'],
  ],
  [-121, ['NOWATCHER', REFUSED, 'the watch does not exist']],
  [-122, ['REQUESTTIMEOUT', RETRY, 'the request timed out']],
  [-123, ['RECONFIGDISABLED', REFUSED, 'reconfiguration is disabled']],
  [
    -124,
    [
      'SESSIONCLOSEDREQUIRESASLAUTH',
      'SOURCE_UNAUTHORISED',
      'the server requires clients to authenticate. If enforce.auth.schemes includes digest, set --source-user and its password. SASL (sessionRequireClientSASLAuth) is not supported: replicate as an observer, with the quorum ports in --source-endpoints',
    ],
  ],
  [-125, ['QUOTAEXCEEDED', REFUSED, 'the quota of the path is exceeded']],
  [-127, ['THROTTLEDOP', RETRY, 'the server is overloaded and did not run the request']],
]);

/** A newer release may add codes. Retrying is safe for reads, and the node never counts as absent. */
const UNKNOWN: ServerError = [
  'unknown error',
  RETRY,
  'this version of etcd-syncer does not know the code',
];

/**
 * Converts the error code in a server's reply.
 *
 * @param action what was requested, such as `read "/dubbo"`
 */
export function serverError(number: number, server: string, action: string): SyncerError {
  const [name, code, meaning] = SERVER_ERRORS.get(number) ?? UNKNOWN;
  const text = `could not ${action} at ZooKeeper server ${server}: ${name} (${number}): ${meaning}`;
  return new SyncerError(code, text);
}
