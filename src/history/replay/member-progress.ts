import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { snapFolderBeside } from '../../etcd/wal/wal-directory.ts';
import { readAppliedIndex } from '../../storage/snapshot/applied-index.ts';
import type { WalLog } from './raw-logs.ts';

/* A WAL that has lost its end is still valid. The member's other files show how far it had got. */

/** TERM-INDEX.snap, or INDEX.snap.db for a database from the leader. */
const SNAP_NAME = /([0-9a-f]{16})\.snap(?:\.db)?$/;

/** An entry that is known to have been committed. */
export interface Witness {
  readonly index: number;
  /** What shows it, as the subject of a sentence. */
  readonly source: string;
}

export interface SnapFolder {
  /** The path of the member's database, unless there is none. */
  readonly database?: string;
  /** Why that database cannot be opened. */
  readonly damage?: string | undefined;
  readonly witnesses: readonly Witness[];
}

/** Reads the folder beside a WAL. A running member logs an entry first, so open its WAL afterwards. */
export async function readSnapFolder(walPath: string): Promise<SnapFolder> {
  const folder = await snapFolderBeside(walPath);
  const names = folder === undefined ? undefined : await namesIn(folder);
  if (folder === undefined || names === undefined) return { witnesses: [] };
  const witnesses = names.flatMap(name => {
    const index = SNAP_NAME.exec(name)?.[1];
    return index === undefined
      ? []
      : { index: Number.parseInt(index, 16), source: join(folder, name) };
  });
  const database = join(folder, 'db');
  if (!names.includes('db')) return { damage: `${database}: the file is missing`, witnesses };
  let damage: string | undefined;
  for (const commit of ['last', 'previous'] as const) {
    try {
      witnesses.push({ index: await readAppliedIndex(database, commit), source: database });
      break;
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      damage ??= error.message;
    }
  }
  return { database, damage, witnesses };
}

async function namesIn(folder: string): Promise<string[] | undefined> {
  try {
    return await unlessMissing(readdir(folder));
  } catch (cause) {
    const text = `${errorText(cause)}. To do without that folder, pass a copy of the WAL's folder`;
    throw new SyncerError('WAL_READ', text, { path: folder }, { cause });
  }
}

/** Returns the last entry whose result a log has, together with a database that it continues. */
export function endOf({ baseIndex, lastIndex }: WalLog): number {
  return Math.max(baseIndex, lastIndex);
}

/** Says why entries may follow the end of a log. Returns undefined if nothing suggests that. */
export function findGap(log: WalLog, witnesses: readonly Witness[]): string | undefined {
  if (log.interruption !== undefined) return log.interruption.message;
  const end = endOf(log);
  const [latest] = [...witnesses, { index: log.highestCommit, source: 'its hard state' }]
    .filter(({ index }) => index > end)
    .sort((a, b) => b.index - a.index);
  if (latest !== undefined)
    return `the WAL in ${log.path} ends before entry ${latest.index}, which ${latest.source} shows to be committed`;
  if (log.cutFile === undefined) return undefined;
  return `${log.cutFile} is smaller than etcd creates it, so it was cut short after entry ${end}, unless etcd has repaired it earlier`;
}
