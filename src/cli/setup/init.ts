import { resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import type { Finding } from '../../base/errors/finding.ts';
import { printable } from '../../base/util/printable.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { refuseUnsafeOptions } from '../../config/applicability.ts';
import type { Context } from '../../config/context.ts';
import { type LoadedConfig, loadConfig, loadSettings } from '../../config/load.ts';
import { type Config, environmentName } from '../../config/options.ts';
import { completeCommands } from '../../config/suggestions.ts';
import { PACKAGED_CONFIG } from '../../config/systemd.ts';
import { path } from '../../config/values.ts';
import { configWarnings } from '../../config/warnings.ts';
import { needsHighRevision } from '../../init/applications.ts';
import { type Facts, isPair } from '../../init/facts.ts';
import { inboundRules, outboundRules } from '../../init/firewall.ts';
import { otherInstanceSteps } from '../../init/ha.ts';
import type { Outcome } from '../../init/init.ts';
import { fileForName } from '../../init/naming.ts';
import { peerUrlsOf } from '../../init/plan.ts';
import type { InitFlags } from '../../init/request.ts';
import { isFault, isShownByInit } from '../../init/shown-findings.ts';
import { migrationSteps } from '../../init/zookeeper-plan.ts';
import { liftCommandsOf } from '../maintain/lift.ts';
import { commandInAnyMode, serviceOf } from '../modes.ts';
import { addOptions } from '../options/command-options.ts';
import { completeConfig } from '../options/load-config.ts';
import { findConfigFile, LOCAL_CONFIG } from '../pair/find/candidates.ts';
import { commandContext, preferPlainLog, stderrLogger } from '../terminal/command-io.ts';
import { detail, type Line, mapLines, printGeneral } from '../terminal/print.ts';
import { completeCommandsWith, withManualPaths } from '../terminal/runnable.ts';
import { addVerbose, details, isVerbose } from '../terminal/verbose.ts';
import { folderStep, keySteps, LAST_ARCHIVE_STEP } from './init-archive.ts';
import {
  describeIdentities,
  describePeerIdentities,
  describeRenewal,
  signingSteps,
} from './init-certificates.ts';
import { gatewaySteps, loginSteps, renewalSteps } from './init-gateway.ts';
import { withAnswers } from './init-questions.ts';
import { failbackStep, kitStep, LAST_STEP, numbered, type Step, startSteps } from './init-steps.ts';
import { printFinding, runChecks } from './preflight.ts';

/** After a promotion, the service neither adopts nor joins, and the failback removes the old learner. */
const LEFT_TO_FAILBACK: ReadonlySet<Finding['code']> = new Set([
  'ADOPTION_REFUSED',
  'ADOPTION_WAITING',
  'SEAT_SLOT_TAKEN',
]);
const EXIT_NOT_READY = 3;

const EXAMPLES = `
Examples:
  etcd-syncer init --source-endpoints=http://10.0.0.1:2379 --dest-endpoints=http://10.1.0.1:2379
  etcd-syncer init --source-endpoints=http://10.0.0.1:2379 --archive=s3://backups/prod
  etcd-syncer init --source-endpoints=https://10.0.0.1:2379 --source-pki=primary/etcd \\
    --dest-endpoints=https://10.1.0.1:2379 --dest-pki=standby/etcd --issue-certificates
  etcd-syncer init --source=zookeeper --source-endpoints=zk1:2888,zk2:2888,zk3:2888 \\
    --source-client-endpoints=zk1:2181 --prefix=/dubbo --dest-endpoints=http://10.1.0.1:2379
  etcd-syncer init --renew --config=etcd-syncer.yaml --source-pki=primary/etcd --dest-pki=standby/etcd

Run it on etcd-syncer's host. It changes neither cluster, and overwrites no file of yours. It chooses
--source, --mode and the options of a promotion, unless they are given. Any option of \`run\` is
copied to the file, and so are the ETCDCTL_* variables. A standby also gets a gateway's files and an
emergency kit. An archive gets a test of its store and, without --archive-recipient, a key pair.

Exit code 0: ready to run; 2: a flag is missing or wrong; 3: not ready, as the output explains.`;

interface OwnFlags {
  readonly out?: string;
  readonly renew?: boolean;
  readonly verbose?: boolean;
}

export function initCommand(parent: Command): void {
  const command = parent
    .command('init')
    .option('--metrics-addr <host:port>', "the address of each gateway's metrics");
  addVerbose(
    addOptions(command, 'run'),
    "the clusters' IDs, the certificates, all firewall rules, and the disk space needed",
  )
    .description('write a configuration file for a standby, an archive or both')
    .option('--out <file>', `the file to write (default: ${LOCAL_CONFIG})`, parsePath)
    .option(
      '--source-pki <dir>',
      "folder with the primary's CA, like /etc/kubernetes/pki/etcd",
      parsePath,
    )
    .option('--dest-pki <dir>', 'the same for the standby', parsePath)
    .option('--issue-certificates', "sign the certificates with each CA's key")
    .option('--renew', "only update the certificates, the kit and the gateway's login")
    .addHelpText('after', EXAMPLES)
    .action(async (options: InitFlags & OwnFlags) => {
      // A configuration file is the output here, and is never read.
      const { out: outFlag, config: configFlag, renew, verbose: _, ...given } = options;
      const { [environmentName('config')]: configVariable, ...environment } = process.env;
      const defaultFile = (): string =>
        fileForName(given.name || environment[environmentName('name')], environment) ??
        ((renew === true && findConfigFile(environment, PACKAGED_CONFIG)) || LOCAL_CONFIG);
      const out = outFlag ?? parsePath(String(configFlag ?? (configVariable || defaultFile())));
      preferPlainLog({});
      if (renew === true) return await renewAndReport(out, given);
      const logger = stderrLogger({ ...loadConfig(given, environment), logLevel: 'error' });
      // Help and completion load every command, and should not wait for the X.509 library.
      const { initialize } = await import('../../init/init.ts');
      const outcome = await withAnswers(given, flags =>
        initialize({ out, flags, environment, logger, validate, findFault }),
      );
      const isReady =
        outcome.kind === 'written' ? await checkAndReport(outcome, out) : reportRequests(outcome);
      if (!isReady) process.exitCode = EXIT_NOT_READY;
    });
}

function parsePath(text: string): string {
  const { data, error } = path.safeParse(text);
  if (data === undefined) throw new InvalidArgumentError(`${error?.issues[0]?.message}.`);
  return resolve(data);
}

function validate(loaded: LoadedConfig): void {
  refuseUnsafeOptions(loaded);
  serviceOf(loaded.config).validateOptions(loaded.config);
}

async function findFault(config: Config): Promise<Finding | undefined> {
  const findings = await runChecks({ ...config, logLevel: 'error' }, () => undefined);
  return findings.find(isFault);
}

async function renewAndReport(out: string, flags: InitFlags): Promise<void> {
  const { renew } = await import('../../init/renew.ts');
  const logger = stderrLogger({ logLevel: 'warn', logFormat: undefined });
  const renewal = await renew(out, flags, logger);
  const { lines, isDone } = describeRenewal(renewal, Date.now());
  const { gateway } = renewal;
  const steps = gateway === undefined ? [] : numbered(renewalSteps(gateway));
  report([
    ...lines,
    ...(gateway?.isChanged ? [`Added a login to ${gateway.file}, because auth is enabled.`] : []),
    ...(steps.length > 0 ? ['Next:', ...steps] : []),
  ]);
  if (!isDone) process.exitCode = EXIT_NOT_READY;
}

function reportRequests({ unsigned, identities }: Outcome & { kind: 'unsigned' }): false {
  report([
    'Wrote signing requests, and no configuration yet.',
    ...describePeerIdentities(identities),
    ...signingSteps(unsigned),
  ]);
  return false;
}

/** Runs `preflight` on the file as written, and returns true if it finds no error. */
async function checkAndReport(
  outcome: Outcome & { kind: 'written' },
  out: string,
): Promise<boolean> {
  const { facts, plan, dropIn } = outcome;
  report([
    `Wrote ${out}, which explains each setting.`,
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

  completeCommandsWith(text => completeCommands(text, { config: out }));
  // The findings are the result. Log lines about trial connections would only distract.
  const loaded = loadSettings({ config: out, logLevel: 'error' }, process.env);
  const config = await completeConfig(loaded.config);
  const findings: Finding[] = [];
  const isPromoted = facts.dest?.promotion !== undefined;
  const onFinding = (finding: Finding): void => {
    if (isPromoted && LEFT_TO_FAILBACK.has(finding.code)) return;
    findings.push(finding);
    if (isShownByInit(finding)) printFinding(finding);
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

  report([
    describePreflight(findings),
    'Next:',
    ...numbered([
      rules.length === 0 ? [] : ['Allow these TCP connections:', ...rules.map(rule => `  ${rule}`)],
      isEtcd && isPair(facts) && needsLift ? await revisionSteps(context, facts, out) : [],
      folderStep(config, out),
      ...startSteps(findings, config, facts.dest, out),
      ...keySteps(facts.archive, config, out),
      ...laterSteps(outcome, config, out),
    ]),
  ]);
  return isReady;
}

function describePreflight(findings: readonly Finding[]): string {
  const has = (wanted: Finding['state']): boolean => findings.some(({ state }) => state === wanted);
  if (has('error')) return 'Preflight failed.';
  if (has('unknown')) return 'Preflight found no errors, but some checks are not confirmed.';
  return has('warning') ? 'Preflight passed, but see the warnings above.' : 'Preflight passed.';
}

function laterSteps(
  { facts, gateway, kit }: Outcome & { kind: 'written' },
  config: Config,
  out: string,
): Step[] {
  if (kit === undefined) return [LAST_ARCHIVE_STEP];
  const instances = otherInstanceSteps(config);
  if (gateway === undefined) return [instances, kitStep(kit, out), ...migrationSteps(config, out)];
  if (facts.dest?.promotion === undefined)
    return [instances, ...gatewaySteps(gateway, config), kitStep(kit, out), LAST_STEP];
  const login = gateway.kind === 'written' ? loginSteps(gateway, config) : [];
  return [failbackStep(facts.dest.promotion, out), instances, ...login, kitStep(kit, out)];
}

function report(lines: readonly Line[]): void {
  printGeneral(
    process.stdout,
    mapLines(lines, line => printable(withManualPaths(line))),
  );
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
