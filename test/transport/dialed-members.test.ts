import { expect, test } from 'vitest';
import { dialedMembers } from '../../src/transport/dialed-members.ts';

const member = (id: bigint, url: string, isLearner = false) => ({ id, peerUrls: [url], isLearner });
const [ONE, TWO] = [member(1n, 'http://etcd1:2380'), member(2n, 'http://etcd2:2380')];
const LEARNER = member(3n, 'http://10.0.0.9:2390', true);
const CONFIGURED_URL = 'http://192.0.2.1:32380';

test('dials a single voter at the configured URL first, then at its advertised URL', () => {
  expect(dialedMembers([ONE, LEARNER], [CONFIGURED_URL])).toEqual([
    { ...ONE, peerUrls: [CONFIGURED_URL, 'http://etcd1:2380'] },
    LEARNER,
  ]);
});

test('dials only the advertised URLs if there are several voters or no URL is configured', () => {
  expect(dialedMembers([ONE, TWO], [CONFIGURED_URL])).toEqual([ONE, TWO]);
  expect(dialedMembers([ONE], [])).toEqual([ONE]);
});
