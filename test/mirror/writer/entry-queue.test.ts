import { expect, test } from 'vitest';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import type { User } from '../../../src/base/model/changes.ts';
import { EntryQueue } from '../../../src/mirror/writer/entry-queue.ts';
import type { EntryEffects } from '../../../src/mirror/writer/types.ts';

const USERS = 5_000;

test('weighs an auth change by all the users in the state that it carries', async () => {
  const users = Array.from({ length: USERS }, (_, i): [User['name'], User] => {
    const name = bytes(`user-${i}`);
    return [name, { name, password: 'unknown', roles: [], noPassword: false }];
  });
  const changeAt = (index: number): EntryEffects => {
    const after = { ...NEW_AUTH_STATE, users: new Map(users) };
    const mutation = { kind: 'user-delete', name: bytes('gone') } as const;
    return {
      position: { index, term: 1 },
      revision: 1,
      effects: [{ kind: 'auth', mutation, after }],
    };
  };
  const queue = new EntryQueue();
  const { signal } = new AbortController();
  let isWaiting = false;
  let count = 0;
  while (!isWaiting) {
    count += 1;
    queue.push(changeAt(count));
    isWaiting = true;
    const room = queue.waitForRoom(signal).then(() => {
      isWaiting = false;
    });
    await Promise.race([room, new Promise(resolve => setImmediate(resolve))]);
  }
  expect(count).toBeGreaterThan(20);
  expect(count).toBeLessThan(100);
  queue.markSent(1);
  queue.confirm(1, { index: 1, term: 1 });
  await queue.waitForRoom(signal);
});

test('room() rejects instead of waiting once the queue has stopped', async () => {
  const queue = new EntryQueue();
  for (let index = 1; index <= 5_000; index += 1) {
    queue.push({ position: { index, term: 1 }, revision: 1, effects: [] });
  }
  const stopped = new AbortController();
  stopped.abort();
  queue.onStopped();
  await expect(queue.waitForRoom(stopped.signal)).rejects.toThrow('aborted');
});
