import { join } from 'node:path';
import { WalDirectory } from '../../src/etcd/wal/wal-directory.ts';
import { redactEntries } from '../../src/etcd/wire/redact-passwords.ts';
import type { Entry } from '../../src/etcd/wire/types.ts';
import { readAll } from '../storage/snapshot/file.ts';
import { compareWithModel, contentsOfFile, contentsOfModel } from './compare-model.ts';
import { MemberModel } from './member-model.ts';
import { type Expected, plainJson } from './regression.ts';

export interface ReplayOptions {
  /** The data directory of a stopped member, or a copy of it. */
  readonly dataDir: string;
  /** The release that wrote the whole log, such as 3.5.30. */
  readonly version: string;
  /**
   * Number of voters in its cluster. With a single voter, it is known which semantics apply to each
   * entry.
   */
  readonly voters: number;
}

export interface Replay {
  readonly model: MemberModel;
  /** Passwords and tokens are redacted. */
  readonly entries: readonly Entry[];
  readonly expected: Expected;
  /** Differences between the member's database and the model. */
  readonly failures: readonly string[];
}

/**
 * Applies a member's log from its first entry, and compares the result with the member's database.
 * The log does not show which entries were reapplied after a crash, without their waiting clients,
 * so an ambiguous entry may come out differently.
 *
 * Throws if the log does not start at entry 1.
 */
export async function replayMember({ dataDir, version, voters }: ReplayOptions): Promise<Replay> {
  const wal = await WalDirectory.open(dataDir);
  if (wal.firstIndex !== 1) {
    throw new Error(`the log starts at entry ${wal.firstIndex}, so the earlier state is unknown`);
  }
  const file = await readAll(join(dataDir, 'member', 'snap', 'db'));
  const model = new MemberModel(wal.memberId, version, voters);
  const entries: Entry[] = [];
  let failures: string[] = [];
  for await (const entry of wal.entries(1, Math.max(wal.commit, file.meta.index))) {
    // 3.4 stores no index for entries that wrote no key, so its database may also include later
    // entries.
    if (model.index >= file.meta.index) {
      failures = compareWithModel(model, file, version);
      if (failures.length === 0 || !version.startsWith('3.4.')) break;
    }
    const [redacted = entry] = redactEntries([{ ...entry, data: Uint8Array.from(entry.data) }]);
    entries.push(redacted);
    model.apply(redacted);
  }
  if (model.index < file.meta.index) {
    throw new Error(
      `the log ends with entry ${model.index}, the database is at ${file.meta.index}`,
    );
  }
  failures = compareWithModel(model, file, version);
  const contents = contentsOfFile(file, contentsOfModel(model, version), version);
  const expected = {
    about: `a member's own log, ${model.index} entries`,
    version,
    memberId: wal.memberId.toString(16),
    voters,
    contents: plainJson(contents),
  };
  return { model, entries, expected, failures: [...failures, ...model.unflagged] };
}
