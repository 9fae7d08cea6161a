import { appliesIn, mismatchOf } from './applicability.ts';
import type { Setting } from './config-file.ts';
import { type LoadedConfig, passwordVariable } from './load.ts';

const MASK = '********';

/** One line of `etcd-syncer config`. */
export interface ReportedSetting extends Pick<Setting, 'origin' | 'from'> {
  /** The flag without dashes, which is also the key in the configuration file. */
  readonly name: string;
  /** The value as it would be written in the configuration file; null if it is not set. */
  readonly value: string | boolean | readonly string[] | null;
  /** The value of a duration, however it was written. */
  readonly seconds?: number;
  /** True when the setting was given and has no effect. */
  readonly ignored: boolean;
}

/** Lists the options that apply to the configuration, and any others that were given. Passwords are masked. */
export function reportSettings(
  { config, settings }: LoadedConfig,
  environment: NodeJS.ProcessEnv,
): ReportedSetting[] {
  const options = settings
    .filter(({ name, origin }) => origin !== 'default' || appliesIn(name, config))
    .map(setting => ({
      name: setting.option.flag,
      value: displayValue(setting),
      ...(setting.option.placeholder === '<duration>' && { seconds: Number(setting.value) }),
      origin: setting.origin,
      from: setting.from,
      ignored: mismatchOf(setting, config) !== undefined,
    }));
  const passwords = (['source', 'dest'] as const).flatMap((side): ReportedSetting[] => {
    const from = passwordVariable(side, environment);
    if (from === undefined) return [];
    const user = config[`${side}User`];
    const ignored =
      user === undefined || user.includes(':') || config[`${side}PasswordFile`] !== undefined;
    return [{ name: `${side}-password`, value: MASK, origin: 'variable', from, ignored }];
  });
  return [...options, ...passwords];
}

function displayValue({ option, value, given }: Setting): ReportedSetting['value'] {
  if (value === undefined) return null;
  if (typeof value === 'boolean' || Array.isArray(value)) return value;
  // Durations and sizes keep their units.
  if (typeof value === 'number') return String(given);
  return option.secret === 'login' ? String(value).replace(/:.*/s, `:${MASK}`) : String(value);
}
