import type { Command } from 'commander';
import { contextOf } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import { WAIT_SECONDS } from '../mirror/check/check.ts';
import { planRepair } from '../mirror/check/repair-plan.ts';
import type { CheckReport } from '../mirror/check/report.ts';
import { scopeOf } from '../mirror/check/scope.ts';
import { checkSnapshot } from '../mirror/check/snapshot-check.ts';
import { alignEqualRevisions } from '../replica/equal-revisions.ts';
import { openRunning } from '../server/admin-client.ts';
import { sideLogger, untilInterrupted } from './answering.ts';
import { type CheckFlags, flag, optionsOf, parsePercent, requireSense } from './check-flags.ts';
import { readLogins } from './check-logins.ts';
import { MarkFile } from './check-mark.ts';
import { applyRepair, requireWriter } from './check-repair.ts';
import { checkJson, checkText, exitCodeOf, type RepairOutcome } from './check-report.ts';
import { type Common, checkSource } from './check-run.ts';
import { withSnapshot } from './check-snapshot.ts';
import { addOptions, parseClusterId, parseCount } from './command-options.ts';
import { openDestination } from './destination.ts';
import { loadKeyConfig } from './load-config.ts';

/** The most differences that --repair mends in one run; more call for a bootstrap. */
const MAX_REPAIRED = 100_000;

const EXAMPLES = `
Examples:
  etcd-syncer check --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --sample=5 --max-rate=20000 --json
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --only-prefix=/registry/secrets/ --no-auth
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --repair         # what would be done
  etcd-syncer check --config=/etc/etcd-syncer/config.yaml --repair --yes   # has the running replicator do it

With --mode=replica both sides are compared at the same revision; --repair and --snapshot do not apply.

Give it the filter of \`run\`, best by the same file. Exit code 0: nothing differs, or nothing does after the
repair; 1: something does; 3: it could not be told, or replication has stopped. 0 does not say how old the
destination is: it is compared with the source as it was at the checkpoint.`;

export function checkCommand(parent: Command): void {
  addOptions(parent.command('check'), 'check')
    .description('compare the destination with the source at revisions that belong together')
    .option('--only-prefix <prefix>', 'compare source keys under this prefix only', '')
    .option('--keys-only', 'compare which keys there are and their leases, not the values')
    .option('--sample <percent>', 'compare values and TTLs of this share only', parsePercent, 100)
    .option('--seed <n>', 'chooses the sample: the same seed, the same keys', parseCount, 1)
    .option('--max-rate <n>', 'keys a second to read of each side; 0 = no limit', parseCount, 0)
    .option(
      '--max-load <percent>',
      'share of the time that each side may be read: the slower it answers, the longer it is left alone',
      parsePercent,
      100,
    )
    .option(
      '--max-lag <seconds>',
      'wait while the running replicator lags more than this; 0 = do not look',
      parseCount,
      0,
    )
    .option('--logins <file>', 'log in at both sides with each `user:password` line of it')
    .option('--resume <file>', 'keeps how far it has come; one that was ended goes on from there')
    .option('--limit <n>', 'differences to show; all are counted', parseCount, 20)
    .option(
      '--wait <seconds>',
      'how long to wait for a usable pair of revisions, and for what is on its way',
      parseCount,
      WAIT_SECONDS,
    )
    .addOption(flag('--no-leases', 'noLeases', 'compare no leases; bindings of keys are compared'))
    .addOption(flag('--no-auth', 'noAuth', 'compare no users and roles, as with --auth=skip'))
    .option('--repair', 'say what would put right what differs')
    .option('--yes', 'with --repair: have the running replicator do it, and check again')
    .option('--snapshot <file>', 'compare with this snapshot of the source instead of the source')
    .option('--cluster-id <hex>', 'of the source, with --snapshot', parseClusterId)
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown> & CheckFlags) => {
      const config = await loadKeyConfig(options);
      const { report, repair } = await check(config, options);
      const print = options.json === true ? checkJson : checkText;
      process.stdout.write(print(report, options.limit, repair));
      process.exitCode = exitCodeOf(report);
    });
}

interface Checked {
  readonly report: CheckReport;
  readonly repair?: RepairOutcome;
}

async function check(config: Config, flags: CheckFlags): Promise<Checked> {
  const options = optionsOf(config, flags);
  requireSense(config, flags, scopeOf(options.filter, options.onlyPrefix).source.length > 0);
  const logger = sideLogger(config);
  const signal = untilInterrupted('stopped before all was compared');
  using access = await openDestination(contextOf(config, logger));
  try {
    const common = {
      ...options,
      destination: access.client,
      ...(config.mode === 'replica' && { align: alignEqualRevisions }),
      limit: flags.repair === true ? MAX_REPAIRED : flags.limit,
      logger,
      signal,
    };
    const { snapshot, clusterId } = flags;
    if (snapshot === undefined || clusterId === undefined) {
      return await withSource(config, flags, common);
    }
    return await withSnapshot(snapshot, clusterId, signal, async contents => ({
      report: await checkSnapshot({ ...common, clusterId, contents }),
    }));
  } catch (error) {
    // An aborted timer throws its own error; report the signal's reason instead.
    signal.throwIfAborted();
    throw error;
  }
}

/** Compares, repairs if asked to, and then compares again; the last comparison is the result. */
async function withSource(config: Config, flags: CheckFlags, common: Common): Promise<Checked> {
  using running = await openRunning(config, common.logger);
  // Fail early, before everything is read in vain.
  if (flags.yes === true) await requireWriter(running);
  const logins = flags.logins === undefined ? [] : await readLogins(flags.logins);
  const marks = flags.resume === undefined ? undefined : new MarkFile(flags.resume, config, flags);
  const about = { config, flags, running, logins };
  const found = await checkSource({ ...about, marks }, common);
  if (flags.repair !== true) return { report: found };
  const plan = planRepair(found.first);
  const before = { found, plan, done: undefined };
  if (flags.yes !== true || plan.length === 0) return { report: found, repair: before };
  const done = await applyRepair(running, found.clusterId, plan, common);
  const report = await checkSource({ ...about, marks: undefined }, common);
  return { report, repair: { ...before, done } };
}
