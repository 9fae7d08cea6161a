import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { requireEndpoints } from '../../config/required.ts';
import { type ResyncReport, resync } from '../../mirror/resync/resync.ts';
import { sourceOf } from '../../mirror/sources/sources.ts';
import { forgetLastError } from '../../storage/data-dir/last-error.ts';
import { addOptions, parseClusterId } from '../options/command-options.ts';
import { loadKeyConfig, requireMirror } from '../options/load-config.ts';
import { printResult, stderrLogger } from '../terminal/command-io.ts';

/*
 * The `resync` command, for a source that was restored from a backup or rebuilt. It only rewrites
 * the checkpoint. That makes `run` compare all keys with the source and fix the differences. In the
 * report, `before` is the old checkpoint, and `next` the new one, which is undefined if a resync is
 * already pending.
 */

const EXAMPLES = `
Examples:
  etcd-syncer resync --dry-run --config=/etc/etcd-syncer/config.yaml    # show the findings and the plan
  etcd-syncer resync --config=/etc/etcd-syncer/config.yaml
  etcd-syncer resync --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379

Use this after the primary was restored from a backup, started with --force-new-cluster, or rebuilt. It needs no
data directory, and can run on any host that reaches both clusters.

Exit code 0: the resync was requested, now or earlier; 3: it was not, with the reason in the output.`;

interface ResyncFlags {
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly clusterId?: bigint;
  readonly json?: boolean;
}

export function resyncCommand(parent: Command): void {
  addOptions(parent.command('resync'), 'run')
    .description(
      'resynchronize the standby after the primary was restored from a backup or rebuilt',
    )
    .option('--dry-run', 'show the findings and the plan without changing anything')
    .option('--force', 'resynchronize even if there is no sign that it is needed')
    .option(
      '--cluster-id <hex>',
      "with --force: the destination's ID, to overwrite keys of a promotion or of another source",
      parseClusterId,
    )
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown> & ResyncFlags) => {
      const config = await loadKeyConfig(options);
      requireMirror('resync', config);
      requireEndpoints('dest', config);
      if (options.clusterId !== undefined && options.force !== true)
        throw new SyncerError('CONFIG_INVALID', '--cluster-id needs --force');
      const dryRun = options.dryRun === true;
      const logger = stderrLogger(config);
      const report = await resync({
        config,
        environment: process.env,
        logger,
        identify: sourceOf(config).identify,
        dryRun,
        isForced: options.force === true,
        destinationId: options.clusterId,
      });
      if (!dryRun) await forgetLastError(config.dataDir, logger);
      printResult(options, resyncJson(report, dryRun), () => resyncText(report, dryRun));
    });
}

function resyncJson(
  { clusterId, sourceRevision, reason, before, next }: ResyncReport,
  dryRun: boolean,
) {
  return {
    cluster_id: clusterId.toString(16),
    source_revision: sourceRevision,
    reason,
    ...(before === undefined
      ? {}
      : { standby: { cluster_id: before.clusterId.toString(16), revision: before.revision } }),
    dry_run: dryRun,
    asked_before: next === undefined,
  };
}

function resyncText(report: ResyncReport, dryRun: boolean): string {
  const { clusterId, sourceRevision, reason, before, next } = report;
  const at = sourceRevision === undefined ? '' : `, at revision ${sourceRevision}`;
  const lines = [
    `Primary:  cluster ${clusterId.toString(16)}${at}`,
    `Standby:  ${before === undefined ? 'no checkpoint' : describeCheckpoint(before)}`,
    `Found:    ${reason}`,
    '',
  ];
  if (next === undefined)
    lines.push('Nothing was changed: a resync has already been requested and is still pending.');
  else if (dryRun) lines.push('Nothing was changed. Without --dry-run:');
  const isInitialCopy = before === undefined && next !== undefined;
  lines.push(
    'Every etcd-syncer of this pair starts over automatically: within a minute if it is running, otherwise at its next start.',
    'The active instance compares the standby with the current primary and saves and rewrites what differs. `etcd-syncer status` then names the saved data.',
    ...(isInitialCopy
      ? []
      : [
          'Until that finishes, the standby holds a mix of old and new data, and cannot be promoted.',
        ]),
    'Follow the progress with `etcd-syncer status --watch`. When the phase is `replicating`, run `etcd-syncer check`.',
  );
  return `${lines.join('\n')}\n`;
}

function describeCheckpoint({
  clusterId,
  index,
  revision,
}: NonNullable<ResyncReport['before']>): string {
  const of = `of cluster ${clusterId.toString(16)}`;
  return index === 0 ? `waiting to be compared with the data ${of}` : `revision ${revision} ${of}`;
}
