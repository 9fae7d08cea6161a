// @module-tag ci
// @module-tag data-safety

import { appendFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { sliceName } from '../../src/history/archive/format/names.ts';
import type { ArchiveStatus } from '../../src/history/archive/status.ts';
import { succeed, write } from '../history/commands.ts';
import { TestArchive, untilArchived } from '../kit/archive.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { replaceInFile } from '../kit/damage.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.6');

function createService(source: string, primary: EtcdCluster, ...flags: string[]): Promise<Syncer> {
  const endpoints = `--source-endpoints=${primary.endpoints}`;
  return Syncer.create([source, endpoints, '--archive-interval=1s', ...flags]);
}

async function restored(archive: TestArchive): Promise<string> {
  const out = join(archive.dir, 'restored.db');
  await succeed('restore', ...archive.readerFlags, `--out=${out}`);
  return readFileSync(out, 'latin1');
}

test("the service's proof finds a difference and an altered slice, and the archive recovers", async () => {
  await using primary = await EtcdCluster.start({ programs });
  await write(primary, 'put', 'key', 'from-the-log');
  for (const member of primary.members) {
    await member.stop();
    replaceInFile(join(member.dataDir, 'member/snap/db'), 'from-the-log', 'on-the-disk!');
    member.start();
  }
  await primary.ready();
  using archive = await TestArchive.create();
  await using syncer = await createService('--join', primary, ...archive.writerFlags);
  const statusWhen = async (condition: (status: ArchiveStatus) => boolean) => {
    const reached = await syncer.until(
      status => status.archive !== undefined && condition(status.archive),
    );
    return reached.archive;
  };
  const reaches = (timeline: number) =>
    statusWhen(({ periods }) => periods?.at(-1)?.timeline === timeline);

  syncer.start();
  expect(await reaches(2)).toMatchObject({
    proof_problem: { code: 'ARCHIVE_PROOF', text: expect.stringContaining('value: 1') },
    periods: [{ timeline: 2 }],
    key: 'not-confirmed',
  });

  const slices = () => readdirSync(dirname(join(archive.url, sliceName(1)))).length;
  const altered = slices() + 1;
  await until(async () => {
    await write(primary, 'put', 'other', 'value');
    return slices() > altered;
  }, 'two more slices');
  await syncer.kill('SIGTERM');
  appendFileSync(join(archive.url, sliceName(altered)), 'x');
  syncer.start();
  const damaged = await reaches(3);
  expect(damaged?.proof_problem).toEqual({
    code: 'ARCHIVE_DAMAGED',
    text: `${sliceName(altered)} in the archive has been altered: its checksum does not match`,
  });
  expect(damaged?.proven_at).toBeUndefined();

  expect((await restored(archive)).includes('on-the-disk!')).toBe(true);
  await syncer.kill('SIGTERM');
  syncer.start();
  const passed = await statusWhen(({ proven_at }) => proven_at !== undefined);
  expect(passed).toMatchObject({ key: 'confirmed', periods: [{ timeline: 2 }, { timeline: 3 }] });
  expect(passed?.proof_problem).toBeUndefined();
});

nightlyTest('variant')(
  "a watch's archive passes its proofs under load, and retention deletes its first base",
  async () => {
    await using primary = await EtcdCluster.start({ programs });
    using archive = await TestArchive.create();
    const flags = [...archive.writerFlags, '--archive-retention=10s'];
    await using syncer = await createService('--source=watch', primary, ...flags);
    syncer.start();
    await until(
      async () => {
        await write(primary, 'put', 'key', `${Date.now()}`);
        await sleep(500);
        const isProven = (await syncer.status()).archive?.proven_at !== undefined;
        return isProven && !existsSync(join(archive.url, sliceName(1)));
      },
      'the first slice to expire',
      200_000,
    );
    await write(primary, 'put', 'key', 'the-last-value');
    await untilArchived(syncer);
    expect((await syncer.status()).last_errors).toEqual([]);
    expect((await restored(archive)).includes('the-last-value')).toBe(true);
  },
  240_000,
);
