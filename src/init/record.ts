import { printable } from '../base/util/printable.ts';
import { OPTIONS, type OptionName } from '../config/options.ts';
import { type InitFlags, OPTION_PREFIXES, type Settings } from './request.ts';

/*
 * The comments at the end of a configuration file, which let a later `init` tell the settings that
 * it was given from those that it chose, or that the operator has added since. Pure.
 */

const GIVEN = /^# init ran at (\S+) with: (.*)$/m;
/** Appended once the first preflight has found no error. */
export const PASSED_LINE = '# Its preflight passed.\n';

export interface InitRecord {
  readonly writtenMs: number;
  /** The flags' names. Only a source address that the members' own have replaced has its value. */
  readonly flags: readonly string[];
  readonly hasPassed: boolean;
}

export function recordText(
  requested: Settings,
  flags: InitFlags,
  written: Settings,
  now: Date,
): string {
  const { sourceEndpoints } = requested;
  const isReplaced = !isPartOf(sourceEndpoints, written.sourceEndpoints);
  const names = [
    ...(Object.keys(requested) as OptionName[]).map(name => OPTIONS[name].flag),
    ...OPTION_PREFIXES.filter(side => flags[`${side}Pki`]).map(side => `${side}-pki`),
    ...(isReplaced ? [replacedAddress(sourceEndpoints)] : []),
  ];
  return `\n# init ran at ${now.toISOString()} with: ${names.join(' ')}\n`;
}

/** Returns undefined for a file of 0.6.0, or one that was written by hand. */
export function readRecord(text: string): InitRecord | undefined {
  const [, time, names] = GIVEN.exec(text) ?? [];
  if (time === undefined || names === undefined) return undefined;
  const hasPassed = text.includes(PASSED_LINE.trim());
  return { writtenMs: Date.parse(time), flags: names.trim().split(' '), hasPassed };
}

export function replacedAddress(endpoints: unknown): string {
  return printable(`source-endpoints=${endpoints}`);
}

export function isPartOf(part: unknown, list: unknown): boolean {
  return [part].flat().every(each => [list].flat().includes(each));
}
