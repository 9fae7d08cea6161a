import type { Command } from 'commander';
import { requireEndpoints } from '../config/required.ts';
import { type ResyncReport, resync } from '../mirror/check/resync.ts';
import { answer, sideLogger } from './answering.ts';
import { addOptions } from './command-options.ts';
import { loadKeyConfig, requireMirror } from './load-config.ts';
import { sourceOf } from './sources.ts';

const EXAMPLES = `
Examples:
  etcd-syncer resync --dry-run --config=/etc/etcd-syncer/config.yaml    # what was found, and what would be done?
  etcd-syncer resync --config=/etc/etcd-syncer/config.yaml
  etcd-syncer resync --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379

For a source that was restored from a backup, started with --force-new-cluster, or set up anew. It needs no data directory,
and may run on any host that reaches both sides. Exit code 0: asked for, or it was before; 3: not, and why.`;

interface ResyncFlags {
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly json?: boolean;
}

export function resyncCommand(parent: Command): void {
  addOptions(parent.command('resync'), 'run')
    .description('go on with a source that has another history: have the standby compared with it')
    .option('--dry-run', 'say what was found and what would be done; change nothing')
    .option('--force', 'also when nothing says that it is needed')
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown> & ResyncFlags) => {
      const config = await loadKeyConfig(options);
      requireMirror('resync', config);
      requireEndpoints('dest', config);
      const dryRun = options.dryRun === true;
      const report = await resync({
        config,
        environment: process.env,
        logger: sideLogger(config),
        meet: sourceOf(config).identify,
        dryRun,
        isForced: options.force === true,
      });
      answer(options, jsonOf(report, dryRun), () => resyncText(report, dryRun));
    });
}

/** IDs are hex strings, as everywhere. */
function jsonOf(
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

/** The report for people. */
function resyncText(report: ResyncReport, dryRun: boolean): string {
  const { clusterId, sourceRevision, reason, before, next } = report;
  const at = sourceRevision === undefined ? '' : `, at revision ${sourceRevision}`;
  const lines = [
    `Source:   cluster ${clusterId.toString(16)}${at}`,
    `Standby:  ${before === undefined ? 'nothing of ours' : standing(before)}`,
    `Found:    ${reason}`,
    '',
  ];
  if (next === undefined) lines.push('Nothing was changed: the comparison is still to be done.');
  else if (dryRun) lines.push('Nothing was changed. Without --dry-run:');
  const isFilled = before === undefined && next !== undefined;
  lines.push(
    'Every etcd-syncer of this pair begins anew by itself, within a minute where it runs, else when it is started. The one',
    'that writes compares the standby with the source as it is now, and changes what differs: what both have stays.',
    ...(isFilled
      ? []
      : ['Until that is done the standby is a mixture of both, and cannot be promoted.']),
    'Watch it with `etcd-syncer status --watch`. When it says `replicating`, run `etcd-syncer check`.',
  );
  return `${lines.join('\n')}\n`;
}

function standing({ clusterId, index, revision }: NonNullable<ResyncReport['before']>): string {
  const of = `of cluster ${clusterId.toString(16)}`;
  return index === 0 ? `to be compared with what is ${of}` : `revision ${revision} ${of}`;
}
