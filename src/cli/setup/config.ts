import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Finding } from '../../base/errors/finding.ts';
import { loadTlsFiles } from '../../base/tls/tls-files.ts';
import { appliesIn, refuseUnsafeOptions } from '../../config/applicability.ts';
import { configurationOf } from '../../config/configuration.ts';
import { type LoadedConfig, peerFilesOf } from '../../config/load.ts';
import { type ReportedSetting, reportSettings } from '../../config/report.ts';
import { requireClientFiles } from '../../config/required.ts';
import { isBareNumber } from '../../config/values.ts';
import { configWarnings, optionWarnings } from '../../config/warnings.ts';
import { httpOptionsOf } from '../../server/admin-client.ts';
import { readToken } from '../../server/http/admin-auth.ts';
import { serviceOf } from '../modes.ts';
import { addOptions, settingsOf } from '../options/command-options.ts';
import { isKitFile } from '../options/kit-file.ts';
import { printResult } from '../terminal/command-io.ts';
import { type Line, verbatim } from '../terminal/print.ts';

/** Longer values push their origin to the right instead of widening every line. */
const MAX_VALUE_WIDTH = 40;

const EXAMPLES = `
Examples:
  etcd-syncer config --config=/etc/etcd-syncer/config.yaml
  etcd-syncer config --config=config.yaml --skip-files --json

Validates the settings as \`run\` does, without connecting to anything. Passwords are masked.

Exit code 0: valid, possibly with warnings; 2: an invalid option, configuration file or password file;
3: an unusable certificate or token.`;

export function configCommand(parent: Command): void {
  addOptions(parent.command('config'), 'run')
    .option(
      '--skip-files',
      'do not read certificates, passwords or tokens, which may exist only on the target host',
    )
    .option('--json', 'print a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown>) => {
      const loaded = settingsOf(options);
      const readsFiles = options.skipFiles !== true;
      const settings = reportSettings(loaded, process.env);
      const found = (readsFiles ? configWarnings : optionWarnings)(loaded, process.env);
      // A kit names the service's data directory, but does not say whether that keeps a history.
      const isKit = isKitFile(loaded.config.config);
      const warnings = found.filter(({ check }) => !(isKit && check === 'history'));
      // The settings are printed even when they are invalid: that is when their origins matter most.
      const failure = await validate(loaded, readsFiles);
      const error = failure === undefined ? null : { code: failure.code, message: failure.message };
      const report = { configuration: configurationOf(loaded.config), settings, warnings, error };
      printResult(options, report, () => [
        ...formatSettings(settings),
        ...formatWarnings(warnings),
      ]);
      if (failure !== undefined) throw failure;
    });
}

/** Returns the error that would stop `run` before it connects, if there is one. */
async function validate(
  loaded: LoadedConfig,
  readsFiles: boolean,
): Promise<SyncerError | undefined> {
  const { config } = loaded;
  const service = serviceOf(config);
  try {
    refuseUnsafeOptions(loaded);
    service.validateOptions(config);
    if (!readsFiles) return undefined;
    await service.validateFiles(config, process.env);
    await requireClientFiles('source', config, process.env);
    if (appliesIn('peerCertFile', config)) await loadTlsFiles(peerFilesOf(config));
    const { tls, tokenFile } = httpOptionsOf(config);
    await loadTlsFiles(tls);
    if (tokenFile !== undefined) await readToken(tokenFile);
    return undefined;
  } catch (error) {
    if (error instanceof SyncerError) return error;
    throw error;
  }
}

function formatSettings(settings: readonly ReportedSetting[]): Line[] {
  const rows = settings.map(({ name, value, seconds, origin, from, ignored }) => {
    const unit = seconds !== undefined && isBareNumber(value) ? 's' : '';
    const place = origin === 'default' || origin === 'flag' ? origin : `${origin} ${from}`;
    return {
      name,
      value: formatValue(value) + unit,
      place: ignored ? `${place} (no effect)` : place,
    };
  });
  const nameWidth = Math.max(...rows.map(({ name }) => name.length));
  const valueWidth = Math.min(MAX_VALUE_WIDTH, Math.max(...rows.map(({ value }) => value.length)));
  return [{ name: 'OPTION', value: 'VALUE', place: 'FROM' }, ...rows].map(
    ({ name, value, place }) =>
      verbatim(`${name.padEnd(nameWidth)}  ${value.padEnd(valueWidth)}  ${place}`),
  );
}

function formatValue(value: ReportedSetting['value']): string {
  const items = [value ?? []].flat().map(String);
  if (items.length === 0) return '-';
  // Quoting reveals spaces, commas and control characters, which change what a prefix matches.
  return items.map(item => (/^[^\s\p{C},]+$/u.test(item) ? item : JSON.stringify(item))).join();
}

function formatWarnings(warnings: readonly Finding[]): Line[] {
  const lines = warnings.map(
    ({ code, text }) => `warning: ${code === undefined ? '' : `${code}: `}${text}`,
  );
  return lines.length === 0 ? [] : ['', ...lines];
}
