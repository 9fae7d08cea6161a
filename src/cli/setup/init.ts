import { resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import type { Finding } from '../../base/errors/finding.ts';
import { beginDryRun, isDryRun } from '../../base/util/dry-run.ts';
import { refuseUnsafeOptions } from '../../config/applicability.ts';
import { type LoadedConfig, loadConfig } from '../../config/load.ts';
import { type Config, environmentName } from '../../config/options.ts';
import { completeCommands } from '../../config/suggestions.ts';
import { PACKAGED_CONFIG } from '../../config/systemd.ts';
import { path } from '../../config/values.ts';
import type { InitOptions } from '../../init/init.ts';
import { fileForName } from '../../init/naming.ts';
import { append, exists } from '../../init/new-files.ts';
import { PASSED_LINE } from '../../init/record.ts';
import type { InitFlags } from '../../init/request.ts';
import { isFault } from '../../init/shown-findings.ts';
import { serviceOf } from '../modes.ts';
import { addOptions } from '../options/command-options.ts';
import { findConfigFile, LOCAL_CONFIG } from '../pair/find/candidates.ts';
import { addChangingAction } from '../terminal/change.ts';
import { preferPlainLog, stderrLogger } from '../terminal/command-io.ts';
import { completeCommandsWith } from '../terminal/runnable.ts';
import { addVerbose } from '../terminal/verbose.ts';
import { describePeerIdentities, describeRenewal, signingSteps } from './init-certificates.ts';
import { renewalSteps } from './init-gateway.ts';
import { InitOutput, type InitResult } from './init-output.ts';
import { checkWritten } from './init-preflight.ts';
import { withAnswers } from './init-questions.ts';
import { runChecks } from './preflight.ts';

const EXAMPLES = `
Examples:
  etcd-syncer init --source-endpoints=http://10.0.0.1:2379 --dest-endpoints=http://10.1.0.1:2379
  etcd-syncer init --source-endpoints=http://10.0.0.1:2379 --archive=s3://backups/prod
  etcd-syncer init --source-endpoints=a:2379 --source-pki=ca/a --dest-endpoints=b:2379 --dest-pki=ca/b
  etcd-syncer init --source=zookeeper --source-endpoints=zk1:2888,zk2:2888,zk3:2888 \\
    --source-client-endpoints=zk1:2181 --prefix=/dubbo --dest-endpoints=http://10.1.0.1:2379

Run it on etcd-syncer's host. It changes neither cluster, and chooses the options that are not given.
Any option of \`run\` is copied to the file, and so are the ETCDCTL_* variables. A standby also gets a
gateway's files and an emergency kit, and an archive without --archive-recipient gets a key pair.
A repetition changes nothing, and shows how it differs from the file. With --json, init asks nothing.
Exit code 0: ready to run; 2: a flag is missing, wrong, or differs from the file; 3: not ready.`;

interface OwnFlags {
  readonly out?: string;
  readonly renew?: boolean;
  readonly dryRun?: boolean;
  readonly json?: boolean;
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
    .option('--out <file>', `the file to write (default: ${LOCAL_CONFIG})`, parsePath)
    .option(
      '--source-pki <dir>',
      "folder with the primary's CA, like /etc/kubernetes/pki/etcd",
      parsePath,
    )
    .option('--dest-pki <dir>', 'the same for the standby', parsePath)
    .option('--issue-certificates', "sign the certificates with each CA's key")
    .option('--renew', "only update the certificates, the kit and the gateway's login")
    .option('--dry-run', 'show the files and the configuration, and write nothing')
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (options: InitFlags & OwnFlags) => {
    // A configuration file is the output here, and supplies no option.
    const {
      out: outFlag,
      config: configFlag,
      renew,
      dryRun,
      json = false,
      verbose,
      ...flags
    } = options;
    const { [environmentName('config')]: configVariable, ...environment } = process.env;
    const defaultFile = (): string =>
      fileForName(flags.name || environment[environmentName('name')], environment) ??
      ((renew === true && findConfigFile(environment, PACKAGED_CONFIG)) || LOCAL_CONFIG);
    const out = outFlag ?? parsePath(String(configFlag ?? (configVariable || defaultFile())));
    preferPlainLog({ json });
    using _ = dryRun === true ? beginDryRun() : undefined;
    const output = new InitOutput(out, json);
    if (renew === true) return output.end(await renewFiles(out, flags, output));
    return output.end(await writeFiles({ out, flags, environment }, !json, output));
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

async function writeFiles(
  request: Pick<InitOptions, 'out' | 'flags' | 'environment'>,
  mayAsk: boolean,
  output: InitOutput,
): Promise<InitResult> {
  const { out, flags, environment } = request;
  const logger = stderrLogger({ ...loadConfig(flags, environment), logLevel: 'error' });
  // Help and completion load every command, and should not wait for the X.509 library.
  const { initialize } = await import('../../init/init.ts');
  const attempt = (answered: InitFlags): ReturnType<typeof initialize> =>
    initialize({ ...request, flags: answered, logger, validate, findFault });
  const outcome = await (mayAsk ? withAnswers(flags, attempt) : attempt(flags));
  completeCommandsWith(text => completeCommands(text, { config: out }));
  if (outcome.kind === 'unchanged') {
    output.note([`${out} already has these settings.`, ...outcome.warnings]);
    return { ready: true, files: [], config: outcome.loaded.config };
  }
  if (outcome.kind === 'unsigned') {
    const { files, identities, unsigned } = outcome;
    output.note([
      files.length > 0 && !isDryRun()
        ? 'Wrote signing requests, and no configuration yet.'
        : 'The configuration can be written only once the requests for its certificates are signed.',
      ...describePeerIdentities(identities),
    ]);
    return { ready: false, files, steps: signingSteps(unsigned) };
  }
  const result = await checkWritten(outcome, out, output);
  // A repetition leaves the file alone, so only the first run records this.
  if (result.ready && outcome.text !== undefined) append(out, PASSED_LINE);
  return result;
}

async function renewFiles(out: string, flags: InitFlags, output: InitOutput): Promise<InitResult> {
  const { renew } = await import('../../init/renew.ts');
  const logger = stderrLogger({ logLevel: 'warn', logFormat: undefined });
  const renewal = await renew(out, flags, logger);
  const { lines, isDone } = describeRenewal(renewal, Date.now());
  const { gateway, renewed, unsigned, kitFiles = [], hasSetPassword } = renewal;
  if (isDryRun())
    output.note(
      hasSetPassword ? ['Without --dry-run, init sets the new password at the standby.'] : [],
    );
  else
    output.note([
      ...lines,
      ...(gateway?.isChanged ? [`Added a login to ${gateway.file}, because auth is enabled.`] : []),
    ]);
  return {
    ready: isDone,
    files: [...renewed, ...kitFiles, ...(gateway?.files ?? [])],
    config: exists(out) ? loadConfig({ config: out }, {}) : undefined,
    steps: [...signingSteps(unsigned), ...(gateway ? renewalSteps(gateway) : [])],
    hasSetPassword,
  };
}
