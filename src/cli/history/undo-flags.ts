import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseDuration } from '../../config/values.ts';
import type { Overrides } from '../../history/undo/decide.ts';
import { parseClusterId, parseCount } from '../options/command-options.ts';
import { addInputFlags, type InputFlags } from './flags.ts';
import { addSelectionFlags, type SelectionFlags } from './selection.ts';

export interface UndoFlags extends InputFlags, SelectionFlags, Overrides {
  readonly saved?: string;
  readonly allowCluster?: bigint;
  readonly deletionBegan?: number;
  readonly apply?: boolean;
}

/** A save has only the last state of each key, and is an input of its own. */
const NOT_WITH_SAVED = [
  ...['revisions', 'since', 'until', 'user', 'deletes', 'deletionBegan'],
  ...['fromCluster', 'fromWal', 'snapshot', 'bumpRevision', 'etcdVersion', 'timeline'],
];

export function addUndoFlags(command: Command): Command {
  addSelectionFlags(command)
    .addOption(
      new Option(
        '--saved <folder>',
        'put back the writes that a failback or the service has saved in this folder, at the current primary',
      ).conflicts(NOT_WITH_SAVED),
    )
    .option('--apply', 'write the keys')
    .addOption(new Option('--dry-run', 'only print the plan (the default)').conflicts('apply'))
    .option('--overwrite-changed', 'also write the keys that have changed since, which loses that')
    .option(
      '--ended-leases <action>',
      'also write the keys whose lease has ended: `regrant` it, grant it with a TTL such as 5m, or `detach` them',
      parseEndedLeases,
    )
    .option(
      '--deletion-began <revision>',
      'encrypted Kubernetes objects come back as they were before this revision, the first of their deletion',
      parseCount,
    )
    .option(
      '--allow-unused-keys',
      'also write Kubernetes objects whose encryption or API version the API server may be unable to read',
    )
    .option(
      '--allow-cluster <id>',
      'accept this cluster ID, in hex, as the successor of the cluster that made the writes',
      parseClusterId,
    );
  return addInputFlags(command);
}

function parseEndedLeases(text: string): Overrides['endedLeases'] {
  if (text === 'regrant' || text === 'detach') return text;
  const seconds = /[a-z]$/.test(text) ? parseDuration(text) : undefined;
  if (seconds !== undefined && seconds > 0) return Math.ceil(seconds);
  throw new InvalidArgumentError('must be regrant, detach, or a TTL with its unit, such as 5m.');
}
