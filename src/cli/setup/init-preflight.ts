import type { Finding } from '../../base/errors/finding.ts';
import { isDryRun } from '../../base/util/dry-run.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Context } from '../../config/context.ts';
import { loadSettings } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { configWarnings } from '../../config/warnings.ts';
import { needsHighRevision } from '../../init/applications.ts';
import { type Facts, isPair } from '../../init/facts.ts';
import { inboundRules, outboundRules } from '../../init/firewall.ts';
import { otherInstanceSteps } from '../../init/ha.ts';
import type { Written } from '../../init/init.ts';
import { peerUrlsOf } from '../../init/plan.ts';
import { migrationSteps } from '../../init/zookeeper-plan.ts';
import { liftCommandsOf } from '../maintain/lift.ts';
import { commandInAnyMode } from '../modes.ts';
import { completeConfig } from '../options/load-config.ts';
import { commandContext } from '../terminal/command-io.ts';
import { detail } from '../terminal/print.ts';
import { details, isVerbose } from '../terminal/verbose.ts';
import { folderStep, keySteps, LAST_ARCHIVE_STEP } from './init-archive.ts';
import { describeIdentities, describePeerIdentities } from './init-certificates.ts';
import { gatewaySteps, loginSteps } from './init-gateway.ts';
import type { InitOutput, InitResult } from './init-output.ts';
import { failbackStep, kitStep, LAST_STEP, type Step, startSteps } from './init-steps.ts';
import { runChecks } from './preflight.ts';

/* Checks the configuration that `init` has written, and derives the next steps from the findings. */

/** After a promotion, the service neither adopts nor joins, and the failback removes the old learner. */
const LEFT_TO_FAILBACK: ReadonlySet<Finding['code']> = new Set([
  'ADOPTION_REFUSED',
  'ADOPTION_WAITING',
  'SEAT_SLOT_TAKEN',
]);

/** The result is ready if `preflight` finds no error. */
export async function checkWritten(
  outcome: Written,
  out: string,
  output: InitOutput,
): Promise<InitResult> {
  const { facts, plan, dropIn, files, text } = outcome;
  output.note([
    ...describeWritten(outcome, out),
    ...[
      ...plan.summary,
      ...details(
        ...plan.details,
        ...describeIdentities(facts.identities),
        ...(dropIn ? [`${dropIn} passes the private files to the service.`] : []),
      ),
      ...describePeerIdentities(facts.identities),
    ].map(line => detail(line)),
  ]);

  // The findings are the result. Log lines about trial connections would only distract.
  const loaded = loadSettings({ config: out, logLevel: 'error' }, process.env);
  const config = await completeConfig(loaded.config);
  const findings: Finding[] = [];
  const isPromoted = facts.dest?.promotion !== undefined;
  const onFinding = (finding: Finding): void => {
    if (isPromoted && LEFT_TO_FAILBACK.has(finding.code)) return;
    findings.push(finding);
    output.finding(finding);
  };
  for (const finding of configWarnings(loaded, process.env)) onFinding(finding);
  const isEtcd = 'source' in facts;
  await runChecks(config, onFinding, isEtcd ? facts.source.writeRate : undefined);
  const isReady = findings.every(({ state }) => state !== 'error');
  const needsLift =
    isReady && !isPromoted && findings.some(({ code }) => code === 'DEST_REVISION_LOW');
  const context = commandContext(config);
  // A preflight that passes has shown that the outbound connections work.
  const rules = [
    ...(isReady && !isVerbose() ? [] : outboundRules(config, facts)),
    ...inboundRules(config, facts),
  ];

  output.note([describePreflight(findings)]);
  const steps = [
    rules.length === 0 ? [] : ['Allow these TCP connections:', ...rules.map(rule => `  ${rule}`)],
    isEtcd && isPair(facts) && needsLift ? await revisionSteps(context, facts, out) : [],
    folderStep(config, out),
    ...startSteps(findings, config, facts.dest, out),
    ...keySteps(facts.archive, config, out),
    ...laterSteps(outcome, config, out),
  ];
  return { ready: isReady, files, config, steps, text };
}

function describeWritten({ files, text, facts }: Written, out: string): string[] {
  if (text === undefined) {
    const again = `${out} already has these settings. Its service has not run yet, so it is checked again.`;
    return [again, ...(isDryRun() ? [] : files.map(file => `Wrote ${file}, which was missing.`))];
  }
  if (!isDryRun()) return [`Wrote ${out}, which explains each setting.`];
  const key = files.includes(facts.archive?.newKey?.path ?? '')
    ? " The archive's key below is only an example."
    : '';
  return [`This is a dry run for ${out}.${key}`];
}

function describePreflight(findings: readonly Finding[]): string {
  const has = (wanted: Finding['state']): boolean => findings.some(({ state }) => state === wanted);
  if (has('error')) return 'Preflight failed.';
  if (has('unknown')) return 'Preflight found no errors, but some checks are not confirmed.';
  return has('warning') ? 'Preflight passed, but see the warnings above.' : 'Preflight passed.';
}

function laterSteps({ facts, gateway, kit }: Written, config: Config, out: string): Step[] {
  if (kit === undefined) return [LAST_ARCHIVE_STEP];
  const instances = otherInstanceSteps(config);
  if (gateway === undefined) return [instances, kitStep(kit, out), ...migrationSteps(config, out)];
  if (facts.dest?.promotion === undefined)
    return [instances, ...gatewaySteps(gateway, config), kitStep(kit, out), LAST_STEP];
  const login = gateway.kind === 'written' ? loginSteps(gateway, config) : [];
  return [failbackStep(facts.dest.promotion, out), instances, ...login, kitStep(kit, out)];
}

/**
 * Returns the step that gives a mirror safe revisions. Only a restore can do that, which costs nothing
 * while the standby is empty.
 */
async function revisionSteps(
  context: Context,
  { source, dest }: Facts,
  out: string,
): Promise<string[]> {
  const canRestore = dest.contents?.hasKeys === false && peerUrlsOf(dest).length > 0;
  if (!(canRestore && source.contents && needsHighRevision(source.contents)))
    return [
      "If clients remember revisions, as watchers do, raise the standby's:",
      `  etcd-syncer lift --config=${shellQuote(out)}`,
    ];
  const revisions = { source: source.contents.revision, destination: dest.contents.revision };
  const { save, restore } = liftCommandsOf(await commandInAnyMode('lift')(context, revisions));
  if (save.length === 0) return [];
  return [
    "Raise the standby's revision now, while it is empty. Otherwise, clients that remember the primary's revisions may mistake old data for new after a failover.",
    'Save the standby:',
    ...indented(save),
    "Stop its members, and move their data directories aside. Copy the file to each member, and restore it there. Change --data-dir if the member's directory is elsewhere:",
    ...indented(restore),
    'Start its members again.',
  ];
}

function indented(commands: readonly string[]): string[] {
  return commands.flatMap(command => `  ${command}`.split('\n'));
}
