import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { CompactionMirror } from '../../../src/mirror/writer/compaction-mirror.ts';

/** A mirror, and the revisions that the destination was asked to be compacted at. */
function mirrored(): { mirror: CompactionMirror; asked: number[]; logged: string[] } {
  const asked: number[] = [];
  const logged: string[] = [];
  const client = {
    compact: async (revision: number) => {
      asked.push(revision);
      return new pb.CompactionResponse();
    },
  };
  const destination = { write: (line: string) => void logged.push(line) };
  const logger = createLogger({ level: 'info', format: 'json', destination });
  return { mirror: new CompactionMirror(client, logger), asked, logged };
}

test('a revision of long ago is found, whatever has been written since', () => {
  const { mirror, asked } = mirrored();
  for (let i = 1; i <= 100_000; i += 1) mirror.confirmed(i, i);
  mirror.compact(20_000);
  expect(asked[0]).toBeLessThanOrEqual(20_000);
  expect(asked[0]).toBeGreaterThan(19_900);
});

test('a source that is compacted half of the way back each time is followed closely for ever', () => {
  const { mirror, asked } = mirrored();
  const span = 500_000;
  for (let i = 1; i <= 10 * span; i += 1) {
    // The destination has revisions of its own, and batches bring several of the source's.
    if (i % 3 === 0) mirror.confirmed(i, 7 + i / 3);
    if (i % span === 0) mirror.compact(i - span / 2);
  }
  expect(asked).toHaveLength(10);
  for (const [i, revision] of asked.entries()) {
    const wanted = 7 + (i + 0.5) * (span / 3);
    expect(revision).toBeLessThanOrEqual(wanted);
    expect(revision).toBeGreaterThan(wanted - span / 1_000);
  }
});

test('compacted at a revision of before the start: where the destination stood then, which is said once', () => {
  const { mirror, asked, logged } = mirrored();
  mirror.confirmed(500, 90);
  mirror.confirmed(501, 91);
  mirror.compact(100);
  mirror.compact(200);
  mirror.compact(501);
  expect(asked).toEqual([90, 90, 91]);
  expect(logged).toHaveLength(1);
});
