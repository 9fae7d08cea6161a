import type { Command } from 'commander';
import type { Finding } from '../../base/errors/finding.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { refuseUnsafeOptions } from '../../config/applicability.ts';
import type { LoadedConfig } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { configWarnings } from '../../config/warnings.ts';
import type { WriteRate } from '../../preflight/write-rate.ts';
import { checkKit } from '../kit/kit-status.ts';
import { serviceOf } from '../modes.ts';
import { addOptions, settingsOf } from '../options/command-options.ts';
import { isKitFile } from '../options/kit-file.ts';
import { completeConfig } from '../options/load-config.ts';
import {
  commandContext,
  interruptSignal,
  preferPlainLog,
  stderrLogger,
} from '../terminal/command-io.ts';
import { printJson } from '../terminal/json.ts';
import { item, print, printGeneral } from '../terminal/print.ts';
import { runnable } from '../terminal/runnable.ts';
import { addVerbose, isVerbose } from '../terminal/verbose.ts';

const EXIT_FAILED = 3;
const LABEL = {
  ok: 'ok',
  notice: 'notice',
  warning: 'WARNING',
  error: 'ERROR',
  skipped: 'skipped',
  unknown: 'UNKNOWN',
} as const;
const LABEL_WIDTH = 7;
const CHECK_WIDTH = 20;
/**
 * Maps the published names of some checks to clearer ones for display. `--json` keeps the published
 * names, because scripts select by them.
 */
const CHECK_LABELS: Readonly<Record<string, string>> = {
  seat: 'learner',
  'without a seat': 'watch fallback',
  'our certificates': 'local certificates',
  'source reaches us': 'inbound from primary',
  'standby reaches us': 'inbound from standby',
  'limit of bytes': 'max request bytes',
  'limit of operations': 'max txn ops',
};
/** For the first word of the other names. */
const ROLES: Readonly<Record<string, string>> = { source: 'primary', destination: 'standby' };

const EXAMPLES = `
Examples:
  etcd-syncer preflight --config=/etc/etcd-syncer/config.yaml
  etcd-syncer preflight --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379 \\
    --listen-peer-urls=http://0.0.0.0:2390 --initial-advertise-peer-urls=http://10.1.0.4:2390 --json
  etcd-syncer preflight --standby-only --config=emergency-kit/config.yaml

Use the same host and options as for \`run\`, either before starting it or while it is running. With
--standby-only, use the host that keeps the emergency kit. Neither cluster is changed.

A check is skipped if the set-up does not allow it, and unknown if its read failed.

Exit code 0: no errors, possibly warnings; 3: an error, printed with its code, or an unknown result.`;

export function preflightCommand(parent: Command): void {
  addVerbose(addOptions(parent.command('preflight'), 'run'), 'the checks that pass')
    .option(
      '--standby-only',
      'instead, test an emergency kit: check that this host could fail over',
    )
    .option('--json', 'print the findings as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown>) => {
      preferPlainLog(options);
      const loaded = settingsOf(options);
      const onFinding = options.json === true ? () => undefined : printFinding;
      const meansKit = options.standbyOnly === true || isKitFile(loaded.config.config);
      const check = meansKit ? checkEmergencyKit : checkService;
      const findings = await check(loaded, onFinding);
      if (options.json === true) printJson({ findings });
      else printGeneral(process.stdout, ['', summaryOf(findings)]);
      if (findings.some(({ state }) => state === 'error' || state === 'unknown'))
        process.exitCode = EXIT_FAILED;
    });
}

async function checkService(
  loaded: LoadedConfig,
  onFinding: (finding: Finding) => void,
): Promise<Finding[]> {
  refuseUnsafeOptions(loaded);
  const config = await completeConfig(loaded.config);
  const service = serviceOf(config);
  service.validateOptions(config);
  await service.validateFiles(config, process.env);
  const warnings = configWarnings(loaded, process.env);
  for (const finding of warnings) onFinding(finding);
  return [...warnings, ...(await runChecks(config, onFinding))];
}

async function checkEmergencyKit(
  { config }: LoadedConfig,
  onFinding: (finding: Finding) => void,
): Promise<Finding[]> {
  const findings = await checkKit(commandContext(config));
  for (const finding of findings) onFinding(finding);
  return findings;
}

export async function runChecks(
  config: Config,
  onFinding: (finding: Finding) => void,
  writeRate?: WriteRate,
): Promise<Finding[]> {
  const logger = stderrLogger(config);
  const signal = interruptSignal('interrupted before all checks had run');
  const findings: Finding[] = [];
  const options = { config, environment: process.env, logger, signal, isStandalone: true };
  for await (const finding of serviceOf(config).preflight({ ...options, writeRate })) {
    signal.throwIfAborted();
    onFinding(finding);
    findings.push(finding);
  }
  return findings;
}

/** Counts the findings, and says what to do next. */
export function summaryOf(findings: readonly Finding[]): string {
  const inState = (wanted: Finding['state']): Finding[] =>
    findings.filter(({ state }) => state === wanted);
  const [errors, warnings, unknown] = [inState('error'), inState('warning'), inState('unknown')];
  const skipped = inState('skipped');
  const counts = [
    formatCountOf(errors.length, 'error'),
    formatCountOf(warnings.length, 'warning'),
    ...(unknown.length > 0 ? [`${unknown.length} unknown`] : []),
    ...(skipped.length > 0 ? [`${skipped.length} skipped`] : []),
  ].join(', ');
  const withoutErrors = unknown.length > 0 ? 'Not confirmed' : 'Ready';
  const result = `${errors.length > 0 ? 'Not ready' : withoutErrors}: ${formatCountOf(findings.length, 'check')}, ${counts}.`;
  const code = [...errors, ...warnings].find(finding => finding.code !== undefined)?.code;
  return code === undefined ? result : `${result} Begin with \`etcd-syncer explain ${code}\`.`;
}

function displayName(check: string): string {
  const [first = '', ...rest] = check.split(' ');
  return CHECK_LABELS[check] ?? [ROLES[first] ?? first, ...rest].join(' ');
}

/** A check that passes is a detail. */
export function printFinding({ check, state, code, text }: Finding): void {
  if (state === 'ok' && !isVerbose()) return;
  const prefix = state === 'unknown' ? 'not confirmed' : code;
  const message = prefix === undefined ? text : `${prefix}: ${text}`;
  const label = LABEL[state].padEnd(LABEL_WIDTH);
  const name = displayName(check).padEnd(CHECK_WIDTH);
  print(process.stdout, [item(`${label}  ${name}  `, printable(runnable(message)))]);
}
