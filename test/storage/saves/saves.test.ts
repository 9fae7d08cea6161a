import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  CATCH_UP_MAX_BYTES,
  CATCH_UP_RETENTION_MS,
  findExpired,
  type Save,
  Saves,
} from '../../../src/storage/saves/saves.ts';
import { type Summary, writeSummary } from '../../../src/storage/saves/summary.ts';

const NOW_MS = 10 * CATCH_UP_RETENTION_MS;
const TOO_OLD = CATCH_UP_RETENTION_MS + 1;
const COUNTS = { common_revision: 0, revision: 1, changes: 1 };

function save(kind: Summary['kind'] | 'missing' | 'unreadable', bytes = 1, ageMs = 0): Save {
  const summary = kind === 'missing' || kind === 'unreadable' ? kind : { ...COUNTS, kind };
  return { folder: `${kind}`, savedMs: NOW_MS - ageMs, bytes, summary };
}

function expiredAt(saves: readonly Save[], free = 2 ** 50): number[] {
  return findExpired(saves, NOW_MS - CATCH_UP_RETENTION_MS, free).map(each => saves.indexOf(each));
}

test('only catch-ups expire by age', () => {
  const saves = [
    save('catch-up'),
    save('catch-up', 1, TOO_OLD),
    save('overwrite', 1, TOO_OLD),
    save('unreadable', 1, TOO_OLD),
    save(undefined, 1, TOO_OLD),
  ];
  expect(expiredAt(saves)).toEqual([1]);
});

test('the oldest catch-ups make room, and other saves neither count nor go', () => {
  const half = CATCH_UP_MAX_BYTES / 2;
  const saves = [
    save('catch-up', half),
    save('overwrite', 10 * half),
    save('catch-up', half),
    save('catch-up'),
  ];
  expect(expiredAt(saves)).toEqual([3]);
});

test('on a small disk, only the newest catch-up stays', () => {
  expect(expiredAt([save('catch-up', 100), save('catch-up', 100)], 50)).toEqual([1]);
});

test('an unfinished save is deleted unless it may still be in progress', () => {
  expect(expiredAt([save('missing'), save('missing')])).toEqual([1]);
  expect(expiredAt([save('missing', 1, TOO_OLD)])).toEqual([0]);
});

test("expiry deletes its own folders, and leaves the operator's", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-saves-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const saves = new Saves({ saves: join(dir, 'saves') });
  expect(await saves.expire(Date.now())).toEqual([]);
  const [catchUp, kept, damaged] = [
    await saves.create(),
    await saves.create(),
    await saves.create(),
  ];
  await writeSummary({ ...COUNTS, folder: catchUp, kind: 'catch-up' });
  await writeSummary({ ...COUNTS, folder: kept, kind: 'overwrite' });
  writeFileSync(join(damaged, 'summary.json'), '{');
  mkdirSync(join(dir, 'saves', 'mine'));
  expect(statSync(kept).mode & 0o777).toBe(0o700);

  const left = await saves.expire(Date.now() + CATCH_UP_RETENTION_MS);
  expect(left.map(({ folder }) => folder)).toEqual([damaged, kept]);
  expect(readdirSync(join(dir, 'saves'))).toEqual([basename(kept), basename(damaged), 'mine']);
});

test('a save in progress is not taken for abandoned after one from a clock that was ahead', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-saves-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const ahead = join(dir, '29990102T030405678Z');
  mkdirSync(ahead);
  await writeSummary({ ...COUNTS, folder: ahead, kind: 'catch-up' });
  const saves = new Saves({ saves: dir });
  const inProgress = await saves.create();
  expect((await saves.expire(0)).map(({ folder }) => folder)).toEqual([inProgress, ahead]);
});
