import { expect, test, vi } from 'vitest';
import { placeholderEntry } from '../../../src/etcd/wire/entry-id.ts';
import type { Message } from '../../../src/etcd/wire/types.ts';
import { FirstAppends, type FirstAppendsOptions } from '../../../src/learner/node/first-appends.ts';

test("compares a new leader's log although the local one is trimmed during the read", async () => {
  const log = {
    base: { index: 0 },
    lastIndex: 9,
    async read(from: number) {
      if (from <= log.base.index) throw new Error('trimmed');
      log.base = { index: 5 };
      return [placeholderEntry(from, BigInt(from))];
    },
  };
  const learner = { term: 1, commit: 9, startHistoryCheck: vi.fn() };
  const options = { log, learner, deliver: vi.fn(), onFailed: vi.fn() };
  const appends = new FirstAppends(options as unknown as FirstAppendsOptions);

  appends.holdBack({ from: 1n, term: 2 } as Message);
  await appends.idle();
  expect(options.onFailed).not.toHaveBeenCalled();
  expect(learner.startHistoryCheck).toHaveBeenCalledWith([placeholderEntry(9, 9n)]);
  expect(options.deliver).toHaveBeenCalledOnce();
});
