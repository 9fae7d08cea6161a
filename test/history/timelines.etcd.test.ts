// @module-tag ci
// @module-tag data-safety

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { forEachKey } from '../kit/bulk.ts';
import { HaPair, isActive, isWarm } from '../kit/ha-pair.ts';
import { Pair } from '../kit/pair.ts';
import { fail, listed, succeed, untilRecorded, write } from './commands.ts';

const programs = await binariesFor('3.6');
const RETENTION = '--history-retention=1h';

test('a short outage loses only times, and a long one leaves a gap', async () => {
  const sourceFlags = ['--snapshot-count=50', '--snapshot-catchup-entries=50'];
  await using pair = await Pair.start({
    source: programs,
    destination: programs,
    sourceFlags,
    syncerArgs: [RETENTION],
  });
  const { source, syncer } = pair;
  const input = `--data-dir=${syncer.dataDir}`;
  const restore = (target: string) => [
    'restore',
    input,
    target,
    `--out=${join(syncer.dataDir, target)}`,
  ];
  syncer.start();
  // Until then, entries count as late, and the gap would have no start.
  await syncer.caughtUp();
  await untilRecorded(syncer);

  await syncer.kill();
  const bridged = await write(source, 'put', 'bridged', 'x');
  const during = new Date().toISOString();
  syncer.start();
  await syncer.caughtUp();
  await untilRecorded(syncer);
  expect(await listed(input)).toContainEqual(
    expect.objectContaining({ key: 'bridged', late: true }),
  );
  const refusal = await fail(...restore(`--time=${during}`));
  expect(refusal).toMatch(/restored: \S+ and /);
  const [, before, after] = /restored: (\S+) and (\S+)\.$/m.exec(refusal) ?? [];
  expect(await succeed(...restore(`--time=${before}`))).toContain(`revision ${bridged - 1} `);
  expect(await succeed(...restore(`--time=${after}`))).toContain(`revision ${bridged} `);

  await syncer.kill();
  await forEachKey({ endpoints: source.endpoints, from: 0, to: 400 }, (client, i) =>
    client.put(`key-${i}`).value('x').exec(),
  );
  syncer.start();
  await untilRecorded(syncer, 2);
  // Until this compaction, the source's own revisions would fill the gap.
  await source.etcdctl(['compact', '--physical', `${bridged + 400}`]);
  expect(await fail(...restore(`--revision=${bridged + 5}`))).toContain(
    `in a gap of the history. The nearest that can be restored: revision ${bridged} and revision ${bridged + 400}.`,
  );
  expect(await succeed(...restore(`--revision=${bridged + 400}`))).toContain('401 keys');
  expect(await succeed('status', '--verbose', input)).toContain('then a gap');
  expect(await syncer.get('/metrics')).toContain('etcd_syncer_history_windows 2');
  expect(syncer.output).not.toContain('downloading a snapshot');
});

test('a passive instance keeps its history through a takeover', async () => {
  await using pair = await HaPair.start({
    source: programs,
    destination: programs,
    syncerArgs: [RETENTION],
  });
  const [active, passive] = [await pair.startActive(), pair.at(1)];
  passive.start();
  await untilRecorded(passive);
  await write(pair.source, 'put', 'before', 'x');
  await passive.until(isWarm);
  await active.kill();
  await write(pair.source, 'put', 'during', 'x');
  await passive.until(isActive);
  await write(pair.source, 'put', 'after', 'x');
  await untilRecorded(passive);
  const lines = await listed(`--data-dir=${passive.dataDir}`);
  expect(lines.map(({ key, type }) => key ?? type)).toEqual([
    'timeline',
    'before',
    'during',
    'after',
    'end',
  ]);
});
