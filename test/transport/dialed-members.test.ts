import { expect, test } from 'vitest';
import { dialedMembers } from '../../src/transport/dialed-members.ts';

const member = (id: bigint, url: string, isLearner = false) => ({ id, peerUrls: [url], isLearner });
const [ONE, TWO] = [member(1n, 'http://etcd1:2380'), member(2n, 'http://etcd2:2380')];
const SEAT = member(3n, 'http://10.0.0.9:2390', true);
const GIVEN = 'http://192.0.2.1:32380';

test('dials a single voter at the configured URL first, then at its advertised URL', () => {
  expect(dialedMembers([ONE, SEAT], [GIVEN])).toEqual([
    { ...ONE, peerUrls: [GIVEN, 'http://etcd1:2380'] },
    SEAT,
  ]);
});

test('dials only the advertised URLs if there are several voters or no URL is configured', () => {
  expect(dialedMembers([ONE, TWO], [GIVEN])).toEqual([ONE, TWO]);
  expect(dialedMembers([ONE], [])).toEqual([ONE]);
});
