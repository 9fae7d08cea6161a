import { expect, test } from 'vitest';
import { peerErrorCode } from '../../src/transport/peer-http.ts';

test.each([
  ['was removed', 410, 'removed member\n', 'PEER_REMOVED'],
  ['belongs to another cluster', 412, 'cluster ID mismatch\n', 'PEER_CLUSTER_MISMATCH'],
  ['has an incompatible version', 412, 'incompatible version\n', 'PEER_INCOMPATIBLE'],
  ['uses plain HTTP', 400, 'Client sent an HTTP request to an HTTPS server.\n', 'TLS_MISMATCH'],
  ['is not known yet', 404, 'error sender not found\n', 'PEER_UNREACHABLE'],
  ['addressed another member', 412, 'to field mismatch\n', 'PEER_UNREACHABLE'],
] as const)("classifies a member's refusal when the caller %s", (_, status, body, code) => {
  expect(peerErrorCode(status, body)).toBe(code);
});
