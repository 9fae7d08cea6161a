import { SyncerError } from '../base/errors/errors.ts';

/* Describes how an existing file differs from what `init` was asked for. Pure. */

/** Stands for a value that must not be printed. */
export const HIDDEN_VALUE = '(hidden)';

/** A value is null if the setting is absent on that side. */
export interface Difference {
  readonly setting: string;
  readonly existing: string | null;
  readonly requested: string | null;
}

export function differenceError(
  file: string,
  differences: readonly Difference[],
  advice: string,
): SyncerError {
  const lines = differences.flatMap(({ setting, existing, requested }) => [
    ...(existing === null ? [] : [`  - ${setting}: ${existing}`]),
    ...(requested === null ? [] : [`  + ${setting}: ${requested}`]),
  ]);
  const text = `${file} exists (-), and differs from this command (+), so nothing was written: ${advice}`;
  const result = { changed: false, file, differences };
  return new SyncerError('CONFIG_FILE', [text, ...lines].join('\n'), {}, { result });
}

/** Only a systemd drop-in is known to hold no secret. */
export function compareTexts(file: string, existing: string, requested: string): Difference[] {
  if (!file.endsWith('.conf'))
    return [{ setting: 'contents', existing: HIDDEN_VALUE, requested: HIDDEN_VALUE }];
  const onlyIn = (text: string, other: string): [string, string][] =>
    directivesOf(text).filter(([name, value]) => !other.includes(`\n${name}=${value}\n`));
  return [
    ...onlyIn(existing, requested).map(([setting, value]) => ({
      setting,
      existing: value,
      requested: null,
    })),
    ...onlyIn(requested, existing).map(([setting, value]) => ({
      setting,
      existing: null,
      requested: value,
    })),
  ].map(hideVariable);
}

/** Returns the NAME=VALUE lines of a drop-in, or of a file of variables. */
export function directivesOf(text: string): [name: string, value: string][] {
  return [...text.matchAll(/^(\w+)=(.*)$/gm)].map(([, name = '', value = '']) => [name, value]);
}

/** The variables of `init` name a credential's file. One that the operator has added may be a password. */
function hideVariable(difference: Difference): Difference {
  const { setting, existing } = difference;
  const isOwn =
    existing?.includes('=/run/credentials/') ||
    /^(LoadCredential|ReadWritePaths|EnvironmentFile)$/.test(setting);
  return existing === null || isOwn ? difference : { ...difference, existing: HIDDEN_VALUE };
}
