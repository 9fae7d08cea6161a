import { expect, test, vi } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { decodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { REPLICATING } from '../../../src/checkpoint/stage.ts';
import type { Checkpoint, Stage } from '../../../src/checkpoint/types.ts';
import { replaceCheckpoints, transition } from '../../../src/clusters/overwrite/transition.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { PERMITS } from './permits.ts';

const RECORD = {
  atMs: 1,
  isComplete: true,
  highestRevision: 9,
  openMs: 2,
  bumpTo: undefined,
  leaseGrace: 0,
  areLeasesSettled: true,
};
const STAGES = {
  replicating: REPLICATING,
  seeding: {
    kind: 'seeding',
    progress: { index: 0, term: 0, reached: '' as ByteString, base: 'destination' },
  },
  rehearsing: { ...RECORD, kind: 'rehearsing' },
  promoted: { ...RECORD, kind: 'promoted' },
} satisfies Record<Stage['kind'], Stage>;
const KINDS = Object.keys(STAGES) as Stage['kind'][];

function at(kind: Stage['kind']): Checkpoint {
  return {
    ...checkpointWith({ clusterId: 1n, index: 5, term: 2, revision: 9 }),
    stage: STAGES[kind],
  };
}

test.each([
  ['replicating', []],
  ['seeding', []],
  ['rehearsing', ['replicating', 'seeding']],
  ['promoted', ['replicating', 'seeding', 'rehearsing']],
] as const)('from %s, only %j need a permit', (from, guarded) => {
  for (const to of KINDS) {
    const unpermitted = () => transition(at(from), at(to));
    if (guarded.some(kind => kind === to))
      expect(unpermitted).toThrow(expect.objectContaining({ code: 'DEST_PROMOTED' }));
    else expect(decodeCheckpoint(unpermitted()).stage.kind).toBe(to);
    expect(decodeCheckpoint(transition(at(from), at(to), PERMITS.undo)).stage.kind).toBe(to);
  }
});

test('a checkpoint that forgets its promotion is never sent', async () => {
  const [client, key] = [{ txn: vi.fn() }, 'checkpoint' as ByteString];
  const promoted = at('promoted');
  const checkpoint = { ...promoted, stage: REPLICATING };
  const change = { key, before: { checkpoint: promoted, version: 1 }, after: checkpoint };
  await expect(replaceCheckpoints(client, [change])).rejects.toMatchObject({
    code: 'DEST_PROMOTED',
  });
  // @ts-expect-error: a change must say what it replaces.
  await expect(replaceCheckpoints(client, [{ key, version: 1, checkpoint }])).rejects.toThrow();
  expect(client.txn).not.toHaveBeenCalled();
});
