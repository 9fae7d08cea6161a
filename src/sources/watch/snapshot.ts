import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { AuthState } from '../../base/model/changes.ts';
import { PictureWriter } from '../../storage/snapshot/key-snapshot-file.ts';
import { type CopyOptions, copyKeys } from './copy-keys.ts';
import { rowsIn } from './entry-codec.ts';
import type { StepLog } from './entry-log.ts';
import { type Landmark, landmarkAt } from './history-fingerprint.ts';
import { fieldsOf } from './key-walk.ts';
import type { LeaseBook } from './lease-book.ts';
import type { RangeReader } from './range-reader.ts';
import type { WatchResources } from './resources.ts';

const PARTIAL = 'picture.partial';
const READ_BYTES = 1024 * 1024;

export interface PictureOptions extends CopyOptions {
  /** A reader pinned to a revision after which the log has all events. */
  readonly reader: RangeReader;
  /** Resolves when the log has all events up to a revision. */
  readonly kept: (revision: number) => Promise<void>;
  readonly leases: LeaseBook;
  /**
   * Returns the users and roles. Called last, because they may change while keys are read and the
   * snapshot replaces them.
   */
  readonly auth: () => Promise<AuthState>;
  /** The last check before the file becomes a pending snapshot. It rejects when the keys must not be used. */
  readonly verify: () => Promise<unknown>;
}

/** Summary of a finished snapshot. All fields but the fingerprint are logged under these names. */
export interface MadePicture {
  readonly revision: number;
  readonly keys: number;
  /** Number of keys whose values had to be fetched. */
  readonly fetched: number;
  /** undefined = no value was fetched. */
  readonly landmark: Landmark | undefined;
}

/**
 * Writes all watched keys to a file and adds it to the pending snapshots. Keys are read at one
 * revision; if that gets compacted, the rest is read at a newer one. In that case all events
 * between the two are appended to the rows, so that applying the file in order gives the state at
 * the last revision.
 */
export async function makePicture(
  resources: WatchResources,
  options: PictureOptions,
): Promise<MadePicture> {
  const { snapshots } = resources.kept;
  const { reader, kept, leases } = options;
  const file = join(snapshots.dir, PARTIAL);
  const handle = await open(file, 'w', 0o600);
  try {
    const picture = new PictureWriter(handle);
    const copied = await copyKeys(picture, options);
    const revision = reader.last;
    if (revision > reader.first) {
      await kept(revision);
      await addEvents(picture, resources.log, reader.first + 1, revision);
    }
    await leases.ttls(copied.leases);
    const auth = await options.auth();
    await options.verify();
    await picture.end(leases.all, { revision, compactRevision: -1, auth });
    await snapshots.add(file, { index: revision, term: 0 }, undefined, picture.rows);
    const { newest, fetched } = copied;
    const landmark = newest && landmarkAt(fieldsOf(newest).modRevision, newest);
    return { revision, keys: picture.rows, fetched, landmark };
  } finally {
    await handle.close();
    await rm(file, { force: true });
  }
}

async function addEvents(
  picture: PictureWriter,
  log: StepLog,
  from: number,
  to: number,
): Promise<void> {
  for (let next = from; next <= to; ) {
    const steps = await log.read(next, to, READ_BYTES);
    for (const { events } of steps) {
      for (const { bytes, isPut } of rowsIn(events)) await picture.add(bytes, isPut);
    }
    next = (steps.at(-1)?.index ?? to) + 1;
  }
}
