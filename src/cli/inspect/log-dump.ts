import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import { WalDirectory } from '../../etcd/wal/wal-directory.ts';
import { describeEntry } from '../../etcd/wire/describe.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import { lockDirectory } from '../../storage/log/lock.ts';
import { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { addOptions, type Flags, parseCount } from '../options/command-options.ts';
import { currentConfigOf } from '../options/load-config.ts';
import { print } from '../terminal/print.ts';

const READ_BYTES = 1024 * 1024;

interface DumpFlags extends Flags {
  readonly from?: number;
  readonly to?: number;
}

export function logDumpCommand(parent: Command): void {
  const log = parent.command('log');
  addOptions(log.command('dump'), 'log-dump')
    .description('print decoded entries of the local log; values and passwords are masked')
    .option('--from <index>', 'first index to print', parseCount)
    .option('--to <index>', 'last index to print', parseCount)
    .option('--json', 'print one JSON object per line')
    .option(
      '--from-wal <dir>',
      "read an etcd member's WAL instead of the local log; pass its data directory, or the directory with its .wal files",
    )
    .addHelpText(
      'after',
      '\nExample:\n  etcd-syncer log dump --data-dir=/var/lib/etcd-syncer --from=1200 --to=1300\n  etcd-syncer log dump --from-wal=/var/lib/etcd --from=1200',
    )
    .action(async options => {
      if (options.fromWal !== undefined) return await dumpWal(options.fromWal, options);
      const { dataDir } = await currentConfigOf(options);
      const clusterId = await dataDir.clusterId();
      if (clusterId === undefined)
        throw new SyncerError('DATA_DIR', `${dataDir} contains no log: check --data-dir`);
      await using _ = await lockDirectory(dataDir.root.path);
      const localLog = await SegmentedLog.open({ dir: dataDir.log, clusterId });
      await dump(localLog, options).finally(() => localLog.close());
    });
}

async function dump(log: SegmentedLog, { from, to, json = false }: DumpFlags): Promise<void> {
  const last = Math.min(to ?? log.lastIndex, log.lastIndex);
  for (let next = Math.max(from ?? 0, log.base.index + 1); next <= last;) {
    for (const entry of await log.read(next, last, READ_BYTES)) {
      printEntry(entry, json);
      next = entry.index + 1;
    }
  }
}

/**
 * Prints entries from an etcd member's WAL. Those beyond the commit index that the member recorded
 * are flagged, since they may be uncommitted.
 */
async function dumpWal(dir: string, { from, to, json = false }: DumpFlags): Promise<void> {
  const wal = await WalDirectory.open(dir);
  for await (const entry of wal.entries(from, to))
    printEntry(entry, json, entry.index <= wal.commit);
  if (wal.end?.kind === 'snapshot')
    print(
      process.stderr,
      `warning: later entries are not in this WAL, because the member received a snapshot of index ${wal.end.index} instead\n`,
    );
}

function printEntry(entry: Entry, json: boolean, isCommitted = true): void {
  const text = describeEntry(entry);
  const { index, term, type } = entry;
  const line = json
    ? JSON.stringify({ index, term, type, text, ...(isCommitted ? {} : { committed: false }) })
    : `${printable(text)}${isCommitted ? '' : ' (not known to be committed)'}`;
  process.stdout.write(`${line}\n`);
}
