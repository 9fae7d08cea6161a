import { isAbsolute } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { findArchiveProblem } from './archive-rules.ts';
import type { Setting } from './config-file.ts';
import { type ConfigurationChoice, configurationOf, flagsOf } from './configuration.ts';
import type { LoadedConfig } from './load.ts';
import { describeNeed } from './option.ts';
import { NO_FENCE } from './options/promotion.ts';
import { type Config, OPTIONS, type OptionName } from './options.ts';

/*
 * Detects settings that cannot take effect in the chosen configuration (combination of --source and
 * --mode). Most are ignored with a warning. Those that would be unsafe to ignore, such as --prefix
 * in replica mode, are refused.
 */

/** Why a setting that the user gave cannot take effect. */
export interface Mismatch {
  /** True if the setting must be rejected rather than ignored. */
  readonly isRefused: boolean;
  /** Names the option and where it was set. Never includes its value. */
  readonly text: string;
}

export function appliesIn(name: OptionName, config: ConfigurationChoice): boolean {
  return OPTIONS[name].appliesTo.includes(configurationOf(config));
}

/**
 * Explains why a setting cannot take effect. Returns undefined if it can, or if it requests
 * nothing: a default, `false`, or an empty list.
 */
export function mismatchOf(setting: Setting, config: Config): Mismatch | undefined {
  const { name, option, value, origin, from } = setting;
  if (origin === 'default' || value === false || isEmptyList(value)) return undefined;
  const configuration = configurationOf(config);
  const subject = origin === 'flag' ? from : `--${option.flag} (${from})`;
  if (!appliesIn(name, config)) {
    if (option.fixedIn?.[configuration] === value) return undefined;
    const flags = flagsOf(configuration);
    const reason = option.refusedIn?.[configuration];
    if (reason === undefined)
      return { isRefused: false, text: `${subject} has no effect with ${flags}` };
    // A value such as --check-interval=0 turns the refused feature off.
    if (!isSet(value)) return undefined;
    return { isRefused: true, text: `${subject} cannot be used with ${flags}: ${reason}` };
  }
  if (option.placeholder === '<program>' && value !== NO_FENCE && !isAbsolute(String(value)))
    return { isRefused: true, text: `${subject} must be an absolute path` };
  const { needs } = option;
  if (needs === undefined) return undefined;
  const other = config[needs.option as OptionName];
  if (needs.value === undefined ? isSet(other) : other === needs.value) return undefined;
  return { isRefused: false, text: `${subject} has no effect without ${describeNeed(needs)}` };
}

/** Throws CONFIG_INVALID if the option table or the archive's rules refuse any of the settings. */
export function refuseUnsafeOptions({ config, settings }: LoadedConfig): void {
  const refusals = settings
    .flatMap(setting => mismatchOf(setting, config) ?? [])
    .filter(({ isRefused }) => isRefused);
  const problem = refusals.map(({ text }) => text).join('. ') || findArchiveProblem(config);
  if (problem !== undefined) throw new SyncerError('CONFIG_INVALID', problem);
}

function isSet(value: unknown): boolean {
  return Boolean(value) && !isEmptyList(value);
}

function isEmptyList(value: unknown): boolean {
  return Array.isArray(value) && value.length === 0;
}
