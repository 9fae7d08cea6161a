import { beforeEach, expect, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { TermVerifier } from '../../src/transport/term-verifier.ts';
import { useFakeClock } from '../kit/clock.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

beforeEach(useFakeClock);

test.each([
  ['is reported if no member confirms it', 8, ['PEER_FORGED']],
  ['is not reported if a member confirms it', 9, []],
])('a term claimed in a POST %s', (_, memberTerm, codes) => {
  const reported: string[] = [];
  const terms = new TermVerifier(logger, ({ code }) => reported.push(code));
  const posted = message({ type: MessageType.Heartbeat, term: 9, from: 1n, to: 5n });
  terms.recordUntrusted(posted, '10.0.0.66');
  terms.recordTrusted({ ...posted, term: memberTerm });
  vi.advanceTimersByTime(5_000);
  expect(reported).toEqual(codes);
});
