import { expect, test } from 'vitest';
import { clientUrlsOf } from '../../src/clusters/client-urls.ts';

const GATEWAY = 'https://etcd.example.com:23790';
const SECOND_PATH = 'https://192.0.2.2:2379';
const urlOf = (id: bigint, port = 2379): string => `https://10.1.0.${id}:${port}`;
const membersWith = (clientUrls: (id: bigint) => string[]) =>
  [1n, 2n].map(id => ({ id, peerUrls: [urlOf(id, 2380)], clientUrls: clientUrls(id) }));

test('a member that advertises only a gateway is sought at its own host first', () => {
  const members = membersWith(() => [GATEWAY]);
  expect(clientUrlsOf(2n, members, [SECOND_PATH, urlOf(1n), urlOf(2n)])).toEqual({
    own: [],
    fallbacks: [urlOf(2n), SECOND_PATH, GATEWAY],
  });
});

test("a member's own URL comes before a shared one", () => {
  const members = membersWith(id => [GATEWAY, urlOf(id)]);
  expect(clientUrlsOf(2n, members, [])).toEqual({ own: [urlOf(2n)], fallbacks: [GATEWAY] });
});
