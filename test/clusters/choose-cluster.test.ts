import { expect, test } from 'vitest';
import { chooseCluster, storedIdOf } from '../../src/clusters/choose-cluster.ts';

const [A, B, C] = ['http://a:2379', 'http://b:2379', 'http://c:2379'];
const at = (endpoint: string, clusterId: bigint, ...clientUrls: string[]) => ({
  endpoint,
  clusterId,
  clientUrls,
});

test.each([
  ['the only cluster that answers at first', [at(B, 1n)], undefined, 1n],
  ['none from a mixed list', [at(A, 2n), at(B, 1n)], undefined, 'mixed'],
  ['the known one from a mixed list', [at(A, 2n), at(B, 1n)], 1n, 1n],
  ['none while the known one may only be down', [at(A, 2n, A)], 1n, 'absent'],
  ['a replacement that answers everywhere', [at(A, 2n), at(B, 2n)], 1n, 2n],
  ['a replacement that lists the member that is down', [at(A, 2n, A, B)], 1n, 2n],
  ['neither of two strangers', [at(A, 2n), at(B, 3n)], 1n, 'absent'],
  ['the cluster beside a proxy', [at(A, 0n), at(B, 1n)], undefined, 1n],
  ['none from proxies alone', [at(A, 0n)], 1n, 'unknown'],
])('chooses %s', (_, answers, known, expected) => {
  const choice = chooseCluster([A, B], answers, known);
  expect(choice.kind === 'cluster' ? choice.clusterId : choice.kind).toBe(expected);
});

test.each([
  ['a list that has grown', ['a:2379', C], 0xan],
  ['the other list', [B], 0xbn],
  ['new endpoints', [C], undefined],
  ['a list with members of both', [A, B], undefined],
])('the stored ID for %s', (_, endpoints, expected) => {
  const stored = {
    source: { cluster_id: 'a', endpoints: [A] },
    dest: { cluster_id: 'b', endpoints: [B] },
  };
  expect(storedIdOf(endpoints, stored)).toBe(expected);
});
