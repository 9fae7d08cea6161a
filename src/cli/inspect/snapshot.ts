import { tmpdir } from 'node:os';
import { type Command, InvalidArgumentError } from 'commander';
import { orAborted } from '../../base/util/or-aborted.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { survey } from '../../storage/snapshot/survey.ts';
import { BACKUP_HELP, type Backup, withBackup } from '../options/backup.ts';
import { acceptOptions, type Flags } from '../options/command-options.ts';
import { printJson } from '../terminal/json.ts';
import { formatReport, snapshotReport } from './snapshot-report.ts';

const MAX_PREFIX_DEPTH = 16;

interface InspectFlags extends Flags {
  readonly prefixDepth: number;
}

export function snapshotCommand(parent: Command): void {
  const snapshot = parent.command('snapshot');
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

function parseDepth(value: string): number {
  const depth = Number(value);
  if (!Number.isInteger(depth) || depth < 1 || depth > MAX_PREFIX_DEPTH) {
    throw new InvalidArgumentError(`must be a whole number from 1 to ${MAX_PREFIX_DEPTH}.`);
  }
  return depth;
}
