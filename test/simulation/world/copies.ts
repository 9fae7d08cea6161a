import { dirname } from 'node:path';
import { type Disk, StoredFile } from '../machine/disk.ts';
import type { Service } from './service.ts';
import { DATA_DIR } from './setup.ts';
import type { World } from './world.ts';

/* Where a value can be found. No value is a part of another, or belongs to two keys. */

/** The files in which etcd-syncer saves what it replaces. */
const SAVE_FILE = /\/(changes\.jsonl|auth\.jsonl|snapshot\.db)$/;

type SaveFilter = (disk: Disk, folder: string) => boolean;

export const isOfFailback: SaveFilter = (_, folder) => /\/failback-[^/]+$/.test(folder);

/** False for a save that expires. */
export const isKept: SaveFilter = (disk, folder) =>
  !/"kind": *"catch-up"/.test(disk.text(`${folder}/summary.json`) ?? '');

export function isInCluster({ members }: World, key: string, value: string): boolean {
  if (members.some(({ state }) => state.store.get(key)?.value === value)) return true;
  // A member that has restarted applies its log again.
  const pending = members.flatMap(({ log, applied }) =>
    log.slice(Math.max(applied, log.base.index)),
  );
  return pending.some(({ data }) => Buffer.from(data).includes(value, 0, 'latin1'));
}

/** Searches the saves of every machine, and those that the operator has archived. */
export function isSaved(world: World, value: string, counts: SaveFilter = () => true): boolean {
  const bytes = Buffer.from(value, 'latin1');
  const forms = [bytes, bytes.toString('base64')];
  return [...world.machines, world.console].some(({ disk }) =>
    [...disk.entries].some(
      ([path, file]) =>
        file instanceof StoredFile &&
        SAVE_FILE.test(path) &&
        forms.some(form => file.contents.includes(form)) &&
        counts(disk, dirname(path)),
    ),
  );
}

/** True if an instance has the value in its log, and would still after a power failure. */
export function hasReceived({ disk }: Service, value: string): boolean {
  return disk.below(`${DATA_DIR}/log`).some(path => {
    const file = disk.entries.get(path);
    return file instanceof StoredFile && file.synced.includes(value, 0, 'latin1');
  });
}
