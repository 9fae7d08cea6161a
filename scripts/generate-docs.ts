// Generates the reference pages in docs/ and part of the chart's schema from tables in the code.
// With `--check`, only reports whether they are up to date.
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ErrorDescription, ErrorSubject } from '../src/base/errors/codes/description.ts';
import {
  describeActions,
  describeEffects,
  ENDPOINTS_LEGEND,
} from '../src/base/errors/error-advice.ts';
import { ERROR_CODES } from '../src/base/errors/error-codes.ts';
import { METRICS } from '../src/base/metric-names.ts';
import { describeConfigurations } from '../src/base/model/configuration.ts';
import { COMMON_FLAGS, describeOption, summaryOf } from '../src/cli/options/option-help.ts';
import { describeNeed, type Option } from '../src/config/option.ts';
import { environmentName, optionsByHeading } from '../src/config/options.ts';
import { CHART_SCHEMA, withConfigSchema } from './chart-schema.ts';
import { commandReference } from './command-reference.ts';
import { stateReference } from './state-reference.ts';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

const COMMANDS_PAGE = await commandReference();

export function generatedPages(): ReadonlyMap<string, string> {
  return new Map([
    ['reference/generated/commands.md', COMMANDS_PAGE],
    ['reference/generated/states.md', stateReference()],
    ['reference/generated/errors.md', errors()],
    ['reference/generated/options.md', options()],
    ['reference/generated/metrics.md', metrics()],
  ]);
}

const SUBJECTS: Readonly<Record<ErrorSubject, string>> = {
  request: 'Options, commands and input files',
  source: 'The source',
  learner: 'The learner',
  destination: 'The destination',
  connection: 'Host names and server certificates',
  local: 'This host and other instances',
  history: 'History, undo and restore',
  promotion: 'Promotion',
};

function errors(): string {
  const groups = Object.entries(SUBJECTS).map(([subject, heading]) => {
    const entries = Object.entries(ERROR_CODES)
      .filter(([, { about }]) => about === subject)
      .map(([code, description]) => errorEntry(code, description));
    return `## ${heading}\n\n${entries.join('\n')}`;
  });
  return `# Error codes\n\nGenerated from \`src/base/errors/error-codes.ts\`; \`etcd-syncer explain CODE\` prints the same advice. "Applies to" names the [configurations](../limits.md#configurations) in which an error can occur: \`raft\`, \`watch\` and \`zookeeper\` are the values of \`--source\` in mirror mode, \`replica\` is \`--mode=replica\`, and \`archive\` and \`archive-watch\` have an archive and no standby. ${ENDPOINTS_LEGEND}\n\n${groups.join('\n')}`;
}

function errorEntry(code: string, description: ErrorDescription): string {
  const { what, why, appliesTo } = description;
  return `### ${code}\n\n${what}\n\n- Applies to: ${describeConfigurations(appliesTo)}\n- Why: ${why}\n- What to do:${describeActions(description)}\n- ${describeEffects(description).join('\n- ')}\n`;
}

const OPTION_RULES = `## Rules

- A flag (\`--data-dir\`) overrides a variable (\`ETCD_SYNCER_DATA_DIR\`), which overrides a key in the YAML file (\`data-dir\`). An empty value counts as unset, but an empty \`dest-prefix\` is refused, and so is an empty \`--prefix\` or \`--exclude-prefix\` for \`init\`. \`etcd-syncer config\` prints where each value came from.
- \`promote\` also takes the options with which the service was last started, below all others. To turn one off, pass a value such as \`--lease-grace=0\` or \`--skip-compaction=false\`.
- A list is \`a,b,c\` or a YAML list. In the file, a relative \`data-dir\` is beside the file. Any other relative path is tried in the working directory, and then beside the file.
- A duration is like \`30s\`, \`1h30m\` or \`7 days\`, and a bare number is seconds. It is refused where it may mean another unit, as in \`history-retention\`. A size is like \`1.5MiB\` or \`8Gi\` (powers of 1024) or \`8G\` (powers of 1000), and a bare number is bytes. A rate is like \`10MB/s\` or \`80Mbit/s\`. An endpoint without a port has 2379, or with \`https://\` 443. One without a scheme uses TLS if its cluster has a CA file or a certificate.
- A password is taken from the first of \`--dest-user=NAME:PASSWORD\`, \`--dest-password-file\` as a flag or variable, \`ETCD_SYNCER_DEST_PASSWORD\`, and the file's \`dest-password-file\`. The same holds for the source. Spaces in a password file are part of the password.
- \`--name=NAME\` selects \`NAME.yaml\` in \`/etc/etcd-syncer\`, which a user other than root looks for in \`~/.etcd-syncer\` first. Without that file, it selects the service of that name, or else \`NAME.emergency-kit\`. For a gateway, it selects \`NAME.gateway.yaml\`. An unknown name is an error. Beside a file, a data directory or an address, the name selects nothing, and must not contradict them.
- A command that is given no name, file, data directory or address looks for the services that run on this host, then for \`./etcd-syncer.data\` and \`./etcd-syncer.yaml\`, and then for \`/etc/etcd-syncer/config.yaml\` and the named configurations. If it finds several pairs, a command that changes anything lists them and exits with 2, and so does every command if one has a name. It takes no options from a file that another user can change. \`ETCD_SYNCER_SEARCH_ROOT=DIR\` limits the search to that folder, and takes the named configurations from it.
`;

function options(): string {
  const sections = new Map<string, string[]>();
  for (const [, option, heading] of optionsByHeading()) {
    sections.set(heading, [...(sections.get(heading) ?? []), optionRow(option)]);
  }
  const tables = [...sections].map(
    ([heading, rows]) =>
      `## ${heading}\n\n| Flag | Environment | Default | Commands | Applies to | Meaning |\n|---|---|---|---|---|---|\n${rows.join('\n')}\n`,
  );
  return `# Options\n\nGenerated from \`src/config/options.ts\`. "Applies to" names the [configurations](../limits.md#configurations). \`preflight\`, \`config\`, \`resync\` and \`lift\` take the options of \`run\`, and \`log-level\` takes those of \`status\`.\n\n${everydayOptions()}\n${OPTION_RULES}\n${tables.join('\n')}`;
}

/** Those that `run --help` shows. */
function everydayOptions(): string {
  const flags = `config data-dir ${COMMON_FLAGS.run}`.split(' ');
  const rows = optionsByHeading()
    .map(([, option]) => option)
    .filter(({ flag }) => flags.includes(flag))
    .sort((a, b) => flags.indexOf(a.flag) - flags.indexOf(b.flag))
    .map(option => `| \`--${option.flag}\` | ${describeOption(option, summaryOf(option))} |\n`);
  return `## Everyday options\n\nMost services need only some of these, and \`etcd-syncer init\` writes them for you.\n\n| Flag | Meaning |\n|---|---|\n${rows.join('')}`;
}

function optionRow(option: Option): string {
  const { flag, placeholder = '', default: initial, help, commands } = option;
  const value = Array.isArray(initial) ? initial.join(',') : (initial ?? '');
  const byDefault = value === '' || value === false ? '' : `\`${String(value)}\``;
  const given = `--${flag}${placeholder === '' ? '' : ` ${placeholder}`}`;
  return `| \`${given}\` | \`${environmentName(flag)}\` | ${byDefault} | ${commands.join(', ')} | ${applicability(option)} | ${help} |`;
}

function applicability({ appliesTo, needs, refusedIn = {} }: Option): string {
  const refusing = Object.keys(refusedIn);
  return [
    describeConfigurations(appliesTo),
    ...(needs === undefined ? [] : [`needs \`${describeNeed(needs)}\``]),
    ...(refusing.length === 0 ? [] : [`refused in ${refusing.join(', ')}`]),
  ].join('; ');
}

function metrics(): string {
  const rows = Object.entries(METRICS).map(([name, metric]) => {
    const where = describeConfigurations(metric.appliesTo);
    return `| \`${name}\` | ${metric.kind} | ${metric.labels.join(', ')} | ${where} | ${metric.help} |`;
  });
  return `# Metrics\n\nGenerated from \`src/base/metric-names.ts\`. The process metrics of prom-client are exported too. With \`--name\`, every metric also has the label \`pair\`.\n\nA metric is exported only in the configurations that it applies to: mirror mode with the source \`raft\`, \`watch\` or \`zookeeper\`, \`replica\` mode, and an archive without a standby (\`archive\`, \`archive-watch\`). A [gateway](../../2-set-up/clients.md#the-gateway) exports only those marked \`gateway\`.\nPositions, revisions, lag and sizes have no series while they are unknown, as before the source is reached or on a passive instance.\n\n| Name | Kind | Labels | Applies to | Meaning |\n|---|---|---|---|---|\n${rows.join('\n')}\n`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const files = new Map([...generatedPages()].map(([name, text]) => [`docs/${name}`, text]));
  files.set(CHART_SCHEMA, withConfigSchema(readFileSync(join(root, CHART_SCHEMA), 'utf8')));
  for (const [name, text] of files) {
    const path = join(root, name);
    if (process.argv.includes('--check')) {
      if (readFileSync(path, 'utf8') !== text) {
        console.error(`${name} is out of date: run npm run docs`);
        process.exitCode = 1;
      }
    } else writeFileSync(path, text);
  }
}
