import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { CompactionMirror } from '../../../src/mirror/writer/compaction-mirror.ts';
import { asWriter } from '../../kit/unguarded.ts';

/** Returns a mirror, the revisions at which it compacted the destination, and its log lines. */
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
  return { mirror: new CompactionMirror({ writer: asWriter(client) }, logger), asked, logged };
}

test('maps an old revision closely, however much has been written since', () => {
  const { mirror, asked } = mirrored();
  for (let i = 1; i <= 100_000; i += 1) mirror.confirmed(i, i);
  mirror.compact(20_000);
  expect(asked[0]).toBeLessThanOrEqual(20_000);
  expect(asked[0]).toBeGreaterThan(19_900);
});

test.each([
  [50, 50],
  [1_100, 100],
  [1e12, 1e12],
])(
  "spares the source's revisions where that is bounded: %i becomes %i",
  (destination, expected) => {
    const { mirror, asked } = mirrored();
    mirror.confirmed(100, destination);
    mirror.compact(100, true);
    expect(asked).toEqual([expected]);
  },
);

test('stays accurate when the source repeatedly compacts half of its recent history', () => {
  const { mirror, asked } = mirrored();
  const span = 500_000;
  for (let i = 1; i <= 10 * span; i += 1) {
    // The destination has its own revisions, and each batch covers several of the source's.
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

test("maps revisions from before startup to the destination's revision at startup, and logs that once", () => {
  const { mirror, asked, logged } = mirrored();
  mirror.confirmed(500, 90);
  mirror.confirmed(501, 91);
  mirror.compact(100);
  mirror.compact(200);
  mirror.compact(501);
  expect(asked).toEqual([90, 90, 91]);
  expect(logged).toHaveLength(1);
});
