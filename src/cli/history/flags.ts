import { type Command, InvalidArgumentError, Option } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { endpoint, list } from '../../config/values.ts';
import { parseCount } from '../options/command-options.ts';
import { parseTime } from './parse-time.ts';

/* The flags that `history`, `undo` and `restore` share. */

export interface InputFlags extends Record<string, unknown> {
  readonly endpoints?: string;
  readonly fromCluster?: boolean;
  readonly fromWal?: string;
  readonly snapshot?: string;
  readonly bumpRevision?: number;
  readonly etcdVersion?: string;
  readonly archiveAsOf?: number;
  readonly timeline?: number;
  readonly workDir?: string;
  readonly json?: boolean;
}

export function addInputFlags(command: Command): Command {
  return command
    .option(
      '--endpoints <urls>',
      'client URLs of the cluster that clients use now (default: the primary of the configured pair)',
      (urls: string, earlier?: string) => (earlier === undefined ? urls : `${earlier},${urls}`),
    )
    .addOption(
      new Option(
        '--from-cluster',
        'read the revisions that the cluster has not compacted yet, instead of --data-dir',
      ).conflicts(['fromWal', 'snapshot']),
    )
    .addOption(
      new Option(
        '--from-wal <dir>',
        "read a copy of an etcd member's WAL instead of --data-dir; pass its data directory, or the directory with its .wal files. `restore` also uses the database beside them",
      ).conflicts('dataDir'),
    )
    .option(
      '--snapshot <file>',
      "read the revisions in a snapshot (also in a folder, or compressed) that were not compacted, and then the log's, if there is one",
    )
    .option(
      '--bump-revision <n>',
      'for the WAL of a cluster that was restored from --snapshot: the value that etcdutl was given',
      parseCount,
    )
    .option(
      '--etcd-version <version>',
      "the members' release, such as 3.5.21, which decides a few auth checks (default: as recorded, or else any)",
      parseVersion,
    )
    .addOption(archiveAsOfOption())
    .option('--timeline <id>', 'read only this timeline; `history` lists them', parseCount)
    .option(
      '--work-dir <dir>',
      "where to put a temporary copy of the data (default: the folder of --out, or else the system's temporary folder)",
    );
}

export function archiveAsOfOption(): Option {
  return new Option(
    '--archive-as-of <time>',
    "ignore the archive's objects that were stored after this time, such as an intruder's",
  ).argParser(parseTime);
}

/** Not a parser for commander, whose message would repeat a URL with a password in it. */
export function endpointsOf({ endpoints }: InputFlags): readonly string[] | undefined {
  return parseEndpoints(endpoints, '--endpoints');
}

/** @param from the flag or variable */
export function parseEndpoints(
  text: string | undefined,
  from: string,
): readonly string[] | undefined {
  if (text === undefined) return undefined;
  const parsed = list(endpoint).safeParse(splitEndpoints(text));
  if (parsed.success) return parsed.data;
  throw new SyncerError('CONFIG_INVALID', `${from} ${parsed.error.issues[0]?.message}`);
}

/** As in etcdctl, a trailing comma is ignored, and a missing host means this one. */
export function splitEndpoints(text: string): string[] {
  const items = text.replace(/,\s*$/, '').split(',');
  return items.map(each => each.trim().replace(/^(https?:\/\/)?(?=:\d)/, '$&localhost'));
}

function parseVersion(text: string): string {
  if (/^v?3\.\d+\.\d+$/.test(text)) return text.replace('v', '');
  throw new InvalidArgumentError('must be a full version such as 3.5.21.');
}
