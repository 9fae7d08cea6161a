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
  const [removed, added] = [onlyIn(existing, requested), onlyIn(requested, existing)];
  return [
    ...removed.map(([setting, value]) => ({
      setting,
      existing: shown(setting, value),
      requested: null,
    })),
    ...added.map(([setting, value]) => ({ setting, existing: null, requested: value })),
  ];
}

/** Returns the NAME=VALUE lines of a drop-in, or of a file of variables. */
export function directivesOf(text: string): [name: string, value: string][] {
  return [...text.matchAll(/^(\w+)=(.*)$/gm)].map(([, name = '', value = '']) => [name, value]);
}

/** The directives of `init` only name files. Any other is the operator's, and may hold a password. */
function shown(directive: string, value: string): string {
  const namesFile =
    /^(LoadCredential|ReadWritePaths|EnvironmentFile)$/.test(directive) ||
    /^\w+=\/run\/credentials\/\S+$/.test(value);
  return namesFile ? value : HIDDEN_VALUE;
}
