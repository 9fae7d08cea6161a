import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import { warnOfStragglers } from '../../../src/replica/adoption/stragglers.ts';

test('a promotion names the members that fail a read, or never answer it', async () => {
  const members = ['serving', 'down', 'loading'].map((name, i) => ({
    id: BigInt(i),
    name,
    peerUrls: [],
    clientUrls: [`http://${name}:2379`],
    isLearner: false,
  }));
  const awaitApplied = async ({ name }: Member): Promise<void> => {
    if (name === 'down') throw new Error('connection refused');
    if (name === 'loading') await new Promise(() => undefined);
  };
  const logger = createLogger({ level: 'silent', format: 'json' });
  expect(await warnOfStragglers({ awaitApplied }, members, logger)).toEqual([
    expect.stringMatching(/^member down .* off http:..down:2379 /),
    expect.stringMatching(/^member loading .* off http:..loading:2379 /),
  ]);
});
