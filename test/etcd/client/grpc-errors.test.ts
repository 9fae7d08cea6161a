import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { fromGrpcError, isEndpointFailure } from '../../../src/etcd/client/grpc-errors.ts';
import { ETCD_TEXTS } from './etcd-texts.ts';

function grpcError(code: status, details: string): ServiceError {
  return Object.assign(new Error(details), { code, details, metadata: new Metadata() });
}

test.each([
  // Errors to which etcd assigns no status arrive as UNKNOWN.
  [status.UNKNOWN, 'raft proposal dropped', false],
  [status.UNKNOWN, 'raft: stopped', false],
  [status.UNKNOWN, 'etcdserver: request timed out, leader transfer took too long', false],
  [status.FAILED_PRECONDITION, 'etcdserver: not capable', false],
  [status.RESOURCE_EXHAUSTED, 'Received message larger than max (140000000 vs 134217728)', false],
  [status.UNAVAILABLE, 'etcdserver: leader changed', true],
  [status.FAILED_PRECONDITION, 'etcdserver: rpc not supported for learner', true],
])('%i %s is retried (on another endpoint: %s)', (code, details, failsOver) => {
  const error = grpcError(code, details);
  expect(fromGrpcError(error, 'KV/Txn', 'http://one').code).toBe('DEST_UNREACHABLE');
  expect(isEndpointFailure(error)).toBe(failsOver);
});

test.each([
  [status.DATA_LOSS, 'etcdserver: corrupt cluster', 'DEST_CORRUPT'],
  [status.FAILED_PRECONDITION, 'etcdserver: role name not found', 'DEST_REFUSED'],
])('%i %s maps to %s, or to SOURCE_REFUSED at the source', (code, details, expectedCode) => {
  const error = grpcError(code, details);
  expect(fromGrpcError(error, 'KV/Txn', 'http://one').code).toBe(expectedCode);
  expect(fromGrpcError(error, 'KV/Txn', 'http://one', 'source').code).toBe('SOURCE_REFUSED');
});

test.each(ETCD_TEXTS)(
  '%s is the code for %j %s, also when a proxy relays it',
  (expectedCode, statuses, text) => {
    for (const name of [...statuses, 'UNKNOWN'] as const) {
      const error = grpcError(status[name], text);
      expect(fromGrpcError(error, 'KV/Txn', 'http://proxy').code, name).toBe(expectedCode);
    }
  },
);

test.each([
  // Members send these without a specific status.
  [status.UNKNOWN, 'etcdserver: request cancelled', 'DEST_UNREACHABLE'],
  [status.UNKNOWN, 'not a primary lessor', 'DEST_UNREACHABLE'],
  // These come from the client inside `etcd grpc-proxy`, and from HTTP load balancers.
  [status.UNKNOWN, 'etcdclient: no available endpoints', 'DEST_UNREACHABLE'],
  [status.UNKNOWN, 'Received HTTP status code 500', 'DEST_UNREACHABLE'],
  [status.UNKNOWN, 'Received HTTP status code 413', 'DEST_LIMITS', 'client_max_body_size'],
  [
    status.RESOURCE_EXHAUSTED,
    'trying to send message larger than max (2500123 vs. 1572864)',
    'DEST_LIMITS',
    '--max-send-bytes',
  ],
])('%i %s, from a member or a proxy, maps to %s', (code, text, expectedCode, hint = '') => {
  const error = fromGrpcError(grpcError(code, text), 'KV/Txn', 'http://proxy');
  expect(error.code).toBe(expectedCode);
  expect(error.message).toContain(hint);
});

test.each([
  [
    'Error: connect ECONNREFUSED 127.0.0.1:1. Resolution note: ',
    'connect ECONNREFUSED 127.0.0.1:1',
  ],
  ['timed out. Resolution note: no such name', 'timed out (no such name)'],
])(
  'reports the cause of a connection failure without the grpc-js boilerplate: %s',
  (reason, expectedText) => {
    const details = `No connection established. Last error: ${reason}`;
    const error = grpcError(status.UNAVAILABLE, details);
    expect(fromGrpcError(error, 'KV/Txn', 'http://one').message).toBe(
      `http://one KV/Txn: ${expectedText}`,
    );
  },
);

test('reports the cause of a connection failure without the Node.js boilerplate', () => {
  const cause = 'connect ECONNREFUSED 127.0.0.1:1';
  const details = `The pending stream has been canceled (caused by: ${cause})`;
  const error = fromGrpcError(grpcError(status.UNAVAILABLE, details), 'KV/Txn', 'http://one');
  expect(error.message).toBe(`http://one KV/Txn: ${cause}`);
});

test('a port that does not speak HTTP/2 may be a peer port', () => {
  const error = grpcError(status.UNAVAILABLE, 'Protocol error');
  expect(fromGrpcError(error, 'Cluster/MemberList', 'http://one:2380').message).toContain(
    'not its peer port',
  );
});
