import { isDeepStrictEqual } from 'node:util';
import { GATEWAY_USER } from '../base/model/auth.ts';
import type { Setting } from '../config/config-file.ts';
import { type LoadedConfig, loadSettings } from '../config/load.ts';
import { withoutSecret } from '../config/option.ts';
import { STANDBY_USER } from './access-plan.ts';
import { type Difference, HIDDEN_VALUE } from './difference.ts';
import { type InitRecord, isPartOf, replacedAddress } from './record.ts';
import { type Given, type InitFlags, OPTION_PREFIXES } from './request.ts';

/* Compares a command line with an existing configuration. It asks no cluster, and reads no file. */

/** What a file without a record counts as given: `init` never chooses these, and they decide what is copied where. */
const SCOPE = [
  'dest-endpoints',
  'archive',
  'prefix',
  'exclude-prefix',
  'dest-prefix',
  'no-dest-prefix',
];

/** Ignores a setting that neither command line had: `init` chose it, or the operator added it. */
export function compareSettings(
  { settings, passwords }: Given,
  flags: InitFlags,
  file: LoadedConfig,
  record: InitRecord | undefined,
): Difference[] {
  const earlier = record?.flags ?? SCOPE;
  const requested = loadSettings(settings, {}).settings;
  const differences = file.settings.flatMap((existing): Difference[] => {
    const { name, option, origin } = existing;
    const wanted = name in settings ? requested.find(each => each.name === name) : undefined;
    // A password is compared by itself, wherever it is kept.
    const isPassword = OPTION_PREFIXES.some(
      side => name === `${side}PasswordFile` && passwords[side],
    );
    const isSame = wanted
      ? agrees(wanted, existing, file, earlier)
      : origin === 'default' || isPassword || !earlier.includes(option.flag);
    if (isSame) return [];
    return [{ setting: option.flag, existing: shown(existing), requested: shown(wanted) }];
  });
  for (const side of record === undefined ? [] : OPTION_PREFIXES) {
    const [setting, folder] = [`${side}-pki`, flags[`${side}Pki`]];
    if (earlier.includes(setting) !== (folder !== undefined))
      differences.push({
        setting,
        existing: folder ? null : '(a folder)',
        requested: folder ?? null,
      });
  }
  return differences;
}

/** `init` adds the other members to the endpoints, and its own users to those that are kept. */
function agrees(
  { name, option, value }: Setting,
  existing: Setting,
  { config }: LoadedConfig,
  earlier: readonly string[],
): boolean {
  if (name === 'destEndpoints') return isPartOf(value, existing.value);
  if (name === 'sourceEndpoints' && config.source !== 'zookeeper')
    return isPartOf(value, existing.value) || earlier.includes(replacedAddress(value));
  if (name === 'destKeepUsers')
    return (
      isPartOf(value, existing.value) &&
      isPartOf(existing.value, [value, STANDBY_USER, GATEWAY_USER].flat())
    );
  return isDeepStrictEqual(value, withoutSecret(option, existing.value));
}

function shown(setting: Setting | undefined): string | null {
  if (setting === undefined || setting.origin === 'default') return null;
  return String(withoutSecret(setting.option, setting.given) ?? HIDDEN_VALUE);
}
