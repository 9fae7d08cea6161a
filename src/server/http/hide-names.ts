import { ERROR_CODES } from '../../base/errors/error-codes.ts';
import { formatCountOf } from '../../base/util/units.ts';

/*
 * Replaces the names of keys by their number, for callers without credentials: a name can be a
 * session's token or a customer's identity. Every message puts such a name in double quotes, so a new
 * message is covered without further work. Pure.
 */

const QUOTED = /"(?:[^"\\]|\\.)*"/gs;
const LIST = new RegExp(`${QUOTED.source}(?:, ${QUOTED.source})*`, 'gs');
/** The fields whose values are bare names. */
const NAME_FIELDS: ReadonlySet<string> = new Set(['key', 'keys', 'examples']);
/** Follows the quoted title of a section in the manual. */
const CITATION = ' in docs/';
/** What the program's own advice quotes. The first is a setting of Vault. */
const OWN_PHRASES: ReadonlySet<string> = new Set([
  '"false"',
  ...Object.values(ERROR_CODES)
    .flatMap(({ action, actionIn = {} }) => [action, ...Object.values(actionIn)])
    .flatMap(advice => advice.match(QUOTED) ?? []),
]);

export function hideNames(text: string): string {
  // After a stray quote, the names may be what lies between the pairs.
  if (text.replaceAll(QUOTED, '').includes('"'))
    return `${text.slice(0, text.indexOf('"'))}[hidden]`;
  return text.replaceAll(LIST, (list, at: number) =>
    OWN_PHRASES.has(list) || text.startsWith(CITATION, at + list.length)
      ? list
      : describeHidden(list.match(QUOTED)?.length ?? 1),
  );
}

/** Returns a copy of JSON data, in which every field keeps its type. */
export function withoutNames(data: unknown): unknown {
  return JSON.parse(JSON.stringify(data), hideField);
}

function hideField(this: object, field: string, value: unknown): unknown {
  // An archive's `key` is the state of its encryption key.
  if (field === 'key' && 'retention_seconds' in this) return value;
  if (field === 'key_base64') return btoa(describeHidden(1));
  if (typeof value === 'string')
    return NAME_FIELDS.has(field) ? describeHidden(1) : hideNames(value);
  const isNameList = NAME_FIELDS.has(field) && Array.isArray(value) && typeof value[0] === 'string';
  return isNameList ? [describeHidden(value.length)] : value;
}

function describeHidden(count: number): string {
  return `[${formatCountOf(count, 'hidden name')}]`;
}
