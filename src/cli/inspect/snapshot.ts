import { readdir, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { exportSnapshot } from '../../storage/snapshot/export.ts';
import { RECEIVING_PREFIX } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { survey } from '../../storage/snapshot/survey.ts';
import { type Backup, BACKUP_HELP, withBackup } from '../options/backup.ts';
import { acceptOptions, addOptions } from '../options/command-options.ts';
import { currentConfigOf } from '../options/current-config.ts';
import { printJson } from '../terminal/command-io.ts';
import { formatReport, snapshotReport } from './snapshot-report.ts';

const MAX_PREFIX_DEPTH = 16;
const EXPORT_HINT =
  'pass the --data-dir of an etcd-syncer with --source=raft, or a file with --snapshot';

interface InspectFlags {
  readonly json?: boolean;
  readonly prefixDepth: number;
}

interface ExportFlags extends Record<string, unknown> {
  readonly snapshot?: string;
  readonly out: string;
}

export function snapshotCommand(parent: Command): void {
  const snapshot = parent
    .command('snapshot')
    .description('inspect etcd database files, and export received snapshots as backups');
  addInspect(snapshot);
  addExport(snapshot);
}

function addInspect(snapshot: Command): void {
  acceptOptions(snapshot.command('inspect'))
    .argument('<file>', BACKUP_HELP)
    .description(
      'verify a database file and summarize its contents; values and password hashes are not shown',
    )
    .option('--json', 'print a JSON object')
    .option(
      '--prefix-depth <n>',
      'number of path components by which keys are grouped',
      parseDepth,
      1,
    )
    .addHelpText('after', '\nExample:\n  etcd-syncer snapshot inspect backup.db --prefix-depth=2')
    .action((path: string, flags: InspectFlags) =>
      withBackup(path, { workDir: tmpdir() }, backup =>
        orAborted(inspect(backup, flags), backup.interrupted),
      ),
    );
}

async function inspect({ name, path }: Backup, flags: InspectFlags): Promise<void> {
  await using file = await SnapshotFile.open(path);
  const counts = await file.verify('freelist');
  const contents = await survey(file, counts, flags.prefixDepth);
  const report = snapshotReport(name, file.meta, counts, contents);
  if (flags.json === true) printJson(report);
  else process.stdout.write(formatReport(report));
}

function addExport(snapshot: Command): void {
  addOptions(snapshot.command('export'), 'snapshot-export')
    .description('export a received snapshot as a file for `etcdutl snapshot restore`')
    .option(
      '--snapshot <file>',
      'the database of a stopped member, instead of the newest snapshot in --data-dir',
    )
    .requiredOption('--out <file>', 'the file to write; it must not exist yet')
    .addHelpText(
      'after',
      '\nExample:\n  etcd-syncer snapshot export --data-dir=/var/lib/etcd-syncer --out=backup.db\n' +
        '  etcdutl snapshot restore backup.db --data-dir=/var/lib/etcd',
    )
    .action(async (options: ExportFlags) => {
      const source = await fileToExport(options);
      const { bytes, sha256 } = await exportSnapshot(source, options.out);
      process.stdout.write(`${options.out}: ${bytes} bytes, SHA-256 ${sha256}, from ${source}\n`);
    });
}

/**
 * Returns the file to export. --snapshot overrides a data directory from the environment or the
 * configuration file, but conflicts with the --data-dir flag.
 */
async function fileToExport(flags: ExportFlags): Promise<string> {
  if (flags.snapshot === undefined)
    return await newestReceived((await currentConfigOf(flags)).dataDir);
  if (flags.dataDir === undefined) return flags.snapshot;
  throw new SyncerError('CONFIG_INVALID', '--snapshot cannot be combined with --data-dir');
}

/** Returns the path of the newest completely received snapshot in the data directory. */
async function newestReceived({ snapshots: dir }: DataDir): Promise<string> {
  let newest: { readonly path: string; readonly time: number } | undefined;
  try {
    for (const name of await readdir(dir)) {
      if (!name.endsWith('.db') || name.startsWith(RECEIVING_PREFIX)) continue;
      const path = join(dir, name);
      const { mtimeMs } = await stat(path);
      if (newest === undefined || mtimeMs > newest.time) newest = { path, time: mtimeMs };
    }
  } catch (error) {
    throw new SyncerError(
      'SNAPSHOT_READ',
      `${dir}: ${errorText(error)}; ${EXPORT_HINT}`,
      {},
      { cause: error },
    );
  }
  if (newest === undefined)
    throw new SyncerError('SNAPSHOT_READ', `${dir} contains no snapshot; ${EXPORT_HINT}`);
  return newest.path;
}

function parseDepth(value: string): number {
  const depth = Number(value);
  if (!Number.isInteger(depth) || depth < 1 || depth > MAX_PREFIX_DEPTH) {
    throw new InvalidArgumentError(`must be a whole number from 1 to ${MAX_PREFIX_DEPTH}.`);
  }
  return depth;
}
