import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import { isArchiveOnly } from '../../config/configuration.ts';
import type { Config } from '../../config/options.ts';
import { RESYNC_PATH, type ResyncReport } from '../../server/operations/api.ts';
import { addOptions, configOf, type Flags, parseClusterId } from '../options/command-options.ts';
import { noStandbyError } from '../options/needs-standby.ts';
import { postAndWait } from '../service/long-request.ts';
import { openOperationServer, withFallback } from '../service/operation-server.ts';
import { addChangingAction, printChange, type Reported } from '../terminal/change.ts';
import { commandContext, interruptSignal } from '../terminal/command-io.ts';

/*
 * The `resync` command, for a source that was restored from a backup or rebuilt. It only rewrites
 * the checkpoint. That makes `run` compare all keys with the source and fix the differences.
 */

const EXAMPLES = `
Examples:
  etcd-syncer resync --dry-run --config=/etc/etcd-syncer/config.yaml    # show the findings and the plan
  etcd-syncer resync --config=/etc/etcd-syncer/config.yaml
  etcd-syncer resync --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379

Use this after the primary was restored from a backup, started with --force-new-cluster, or rebuilt. It needs no
data directory, and can run on any host that reaches both clusters. For an archive without a standby, run it on
the service's host.

Exit code 0: the resync was requested, now or earlier; 3: it was not, with the reason in the output.`;

interface ResyncFlags extends Flags {
  readonly force?: boolean;
  readonly clusterId?: bigint;
}

export function resyncCommand(parent: Command): void {
  const command = addOptions(parent.command('resync'), 'run')
    .option('--dry-run', 'show the findings and the plan without changing anything')
    .option('--force', 'resynchronize even if there is no sign that it is needed')
    .option(
      '--cluster-id <hex>',
      "with --force: the destination's ID, to overwrite keys of a promotion or of another source",
      parseClusterId,
    )
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (options: ResyncFlags) => {
    if (options.clusterId !== undefined && options.force !== true)
      throw new SyncerError('CONFIG_INVALID', '--cluster-id needs --force');
    const config = configOf(options);
    if (isArchiveOnly(config) && config.httpUrl === undefined)
      return await resyncArchive(config, options);
    await using server = await openOperationServer(options, 'resync');
    const body = {
      dry_run: options.dryRun,
      force: options.force,
      cluster_id: options.clusterId?.toString(16),
    };
    const report = (await withFallback(server, ({ client }) =>
      postAndWait(client, RESYNC_PATH, body),
    )) as ResyncReport;
    const text = report.standby_unchanged ? newTimelineText : resyncText;
    const changed = !(report.dry_run || report.asked_before);
    return printChange(options, { ...report, changed }, () => text(report));
  });
}

async function resyncArchive(config: Config, flags: ResyncFlags): Promise<Reported> {
  if (flags.clusterId !== undefined) throw noStandbyError();
  const { requestResync } = await import('../../archive/service/resync.ts');
  const request = { force: flags.force === true, dryRun: flags.dryRun === true };
  const signal = interruptSignal('the resync was not requested');
  const report = await requestResync(commandContext(config), request, signal);
  const changed = !(report.dry_run || report.asked_before);
  return printChange(flags, { ...report, changed }, () => newTimelineText(report));
}

function newTimelineText(
  report: Pick<ResyncReport, 'cluster_id' | 'reason' | 'dry_run' | 'standby_unchanged'>,
): string[] {
  return [
    `Primary:  cluster ${report.cluster_id}`,
    // A refusal ends with the advice to run this command.
    `Found:    ${printable(report.reason.replace(/\. If .*/, ''))}`,
    '',
    ...(report.dry_run ? ['Nothing was changed. Without --dry-run:'] : []),
    'The service begins a new timeline from a snapshot of this primary. If it has exited, as it may after a restore, start it. The history and the archive keep their earlier timelines.',
    'An archive has one writer: if another service writes this one, give each its own --archive instead.',
    ...(report.standby_unchanged ? ['The standby is left as it is.'] : []),
  ];
}

function resyncText(report: ResyncReport): string {
  const { cluster_id, source_revision, reason, standby, dry_run, asked_before } = report;
  const at = source_revision === undefined ? '' : `, at revision ${source_revision}`;
  const lines = [
    `Primary:  cluster ${cluster_id}${at}`,
    `Standby:  ${describeStandby(standby)}`,
    `Found:    ${reason}`,
    '',
  ];
  if (asked_before)
    lines.push('Nothing was changed: a resync has already been requested and is still pending.');
  else if (dry_run) lines.push('Nothing was changed. Without --dry-run:');
  const isInitialCopy = standby === undefined && !asked_before;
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

function describeStandby(standby: ResyncReport['standby']): string {
  if (standby === undefined) return 'no checkpoint';
  const data = standby.awaits_comparison
    ? 'waiting to be compared with the data'
    : `revision ${standby.revision}`;
  return `${data} of cluster ${standby.cluster_id}`;
}
