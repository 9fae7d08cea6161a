import { type Document, isCollection, isScalar, LineCounter, parseDocument, Scalar } from 'yaml';
import { errorText, SyncerError, systemCode } from '../base/errors/errors.ts';
import { closestNames, normalizeName } from '../base/util/closest.ts';
import { readAtMost } from '../base/util/read-at-most.ts';
import { findAmbiguity } from './ambiguity.ts';
import type { Option } from './option.ts';
import { OPTIONS, type OptionName } from './options.ts';

/** An unparsed value and its origin, for error messages and `etcd-syncer config`. */
export interface RawSetting {
  readonly value: unknown;
  readonly origin: 'flag' | 'variable' | 'file' | 'default';
  /** The flag, the variable, `path:line:column`, or `default`. */
  readonly from: string;
}

/** One option after loading. */
export interface Setting extends Omit<RawSetting, 'value'> {
  readonly name: OptionName;
  readonly option: Option;
  /** The value before parsing, such as `10m`. */
  readonly given: unknown;
  /** The parsed value, such as 600. */
  readonly value: unknown;
}

/**
 * The comments that mark the files which etcd-syncer derives from the operator's. A failover may
 * depend on such a file from an earlier release, so its ambiguous values are not refused.
 */
export const DERIVED_FILE_COMMENTS = {
  storedOptions: 'The options of the last start, for commands. Each start overwrites this file.',
  kit: 'This file is part of an emergency kit.',
} as const;

/**
 * What to do about each option that no longer exists. A derived file of an earlier release may still
 * have one, which is then ignored.
 */
const REMOVED_OPTIONS: ReadonlyMap<string, string> = new Map([
  ['publish-name', 'delete this line; replication does not need the learner to have a name'],
  ['replica-name', 'write instance-name instead'],
  ['replica-url', 'write instance-url instead'],
]);

/** Parsing takes hundreds of times a file's size in memory, and a path may name any file by mistake. */
const MAX_FILE_BYTES = 1024 * 1024;
const NAMES = Object.values(OPTIONS).map(({ flag }) => flag);
/**
 * Matches an option name at the start of a line, followed by a colon. Text pasted from editors and
 * chats may have a full-width colon, non-ASCII spaces, or no space after the colon. YAML would not
 * see a key there, so these are normalized first.
 */
const OPTION_KEY = new RegExp(`^(${NAMES.join('|')})[^\\S\\n]*[:：][^\\S\\n]*(?=\\S|$)`, 'gmu');
/** A line that is copied along with an example from a web page or a chat. */
const CODE_FENCE = /^\s*(`{3,}|~{3,})[\w ]*$/;
/** Quotation marks that word processors substitute for " and '. */
const TYPOGRAPHIC_QUOTE = /^[“”„‟‘’‚‛«»]/u;

/**
 * Reads the options in a YAML file, keyed by flag name. Throws CONFIG_FILE or CONFIG_INVALID with
 * the line at fault.
 */
export function readConfigFile(path: string): Map<string, RawSetting> {
  const source = readText(path);
  const lines = new LineCounter();
  const locationOf = (offset: number): string => {
    const { line, col } = lines.linePos(offset);
    return `${path}:${line}:${col}`;
  };
  const normalized = source.replaceAll(/\r\n?/g, '\n').replaceAll(OPTION_KEY, '$1: ');
  const fence = normalized.split('\n').findIndex(line => CODE_FENCE.test(line));
  if (fence >= 0) {
    const text = `${path}:${fence + 1}: this line is a Markdown code fence, not YAML: remove it, and any other`;
    throw new SyncerError('CONFIG_FILE', text);
  }
  const document = parseDocument(normalized, {
    lineCounter: lines,
    // Keep all scalars as strings, including numbers. Only missing values become null.
    schema: 'failsafe',
    customTags: ['null'],
    // Pretty errors quote the surrounding lines, which may contain a password.
    prettyErrors: false,
  });
  const [syntaxError] = document.errors;
  if (syntaxError !== undefined) {
    throw new SyncerError(
      'CONFIG_FILE',
      `${locationOf(syntaxError.pos[0])}: ${describeSyntaxError(syntaxError)}`,
    );
  }
  const values = valuesOf(document, path);
  if (typeof values !== 'object' || values === null || Array.isArray(values)) {
    throw new SyncerError(
      'CONFIG_FILE',
      `${path}: must contain options in the form \`name: value\``,
    );
  }
  const isDerived = Object.values(DERIVED_FILE_COMMENTS).some(text => source.includes(`# ${text}`));
  const given = new Map<string, RawSetting>();
  for (const [name, value] of Object.entries(values)) {
    const node = document.get(name, true) as { range?: [number, number, number] } | undefined;
    const from = locationOf(node?.range?.[0] ?? 0);
    const advice = REMOVED_OPTIONS.get(name);
    if (advice !== undefined) {
      if (isDerived) continue;
      throw new SyncerError('CONFIG_INVALID', `${from}: ${name} has been removed: ${advice}`);
    }
    if (!NAMES.includes(name as (typeof NAMES)[number])) {
      throw new SyncerError('CONFIG_INVALID', `${from}: unknown option ${name}${hint(name)}`);
    }
    if (hasTypographicQuotes(node)) {
      const text = `${from}: ${name} has typographic quotes: use " instead`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    if (value !== null) given.set(name, { value, origin: 'file', from });
  }
  if (isDerived) spellOut(given);
  return given;
}

/** Replaces each ambiguous value with what it meant when it was stored. */
function spellOut(given: Map<string, RawSetting>): void {
  for (const option of Object.values(OPTIONS)) {
    const setting = given.get(option.flag);
    const { stored } = findAmbiguity(option, setting?.value) ?? {};
    if (setting === undefined || stored === undefined) continue;
    given.delete(option.flag);
    given.set(stored.flag, { ...setting, value: stored.value });
  }
}

/** Rewords parser errors for readers who are not YAML experts. */
function describeSyntaxError({ code, message }: Document['errors'][number]): string {
  if (code === 'DUPLICATE_KEY') return 'this option is already set above: remove one of the lines';
  if (code === 'MULTIPLE_DOCS') return 'a second YAML document starts here: remove the --- line';
  if (code === 'MULTILINE_IMPLICIT_KEY' || code === 'MISSING_CHAR') {
    return `a line here is not \`name: value\` (${message})`;
  }
  const mayNeedQuotes = code === 'UNEXPECTED_TOKEN' || code === 'BLOCK_AS_IMPLICIT_KEY';
  return mayNeedQuotes ? `${message}: if this is one value, put it in quotes` : message;
}

/** Suggests options for a typo or another spelling: source_endpoints, sourceEndpoints, --source-endpoints. */
function hint(name: string): string {
  const similar = closestNames(name, NAMES);
  if (similar.length === 0) return '';
  const isRespelled = similar.some(known => normalizeName(known) === normalizeName(name));
  return isRespelled
    ? `: it is called ${similar.join()}`
    : `: did you mean ${similar.join(' or ')}?`;
}

function hasTypographicQuotes(node: unknown): boolean {
  if (isCollection(node)) return node.items.some(hasTypographicQuotes);
  return isScalar(node) && node.type === Scalar.PLAIN && TYPOGRAPHIC_QUOTE.test(String(node.value));
}

/** Throws CONFIG_FILE if an alias (`*name`) has no anchor. */
function valuesOf(document: Document, path: string): unknown {
  try {
    return document.toJS() ?? {};
  } catch (error) {
    throw new SyncerError('CONFIG_FILE', `${path}: ${errorText(error)}`, {}, { cause: error });
  }
}

function readText(path: string): string {
  let bytes: Buffer;
  try {
    bytes = readAtMost(path, MAX_FILE_BYTES + 1);
  } catch (error) {
    const text =
      systemCode(error) === 'EACCES'
        ? `this user may not read ${path}: use sudo for a command, and give a service's user read access`
        : `--config: ${errorText(error)}`;
    throw new SyncerError('CONFIG_FILE', text, {}, { cause: error });
  }
  if (bytes.length <= MAX_FILE_BYTES) return bytes.toString();
  const text = `--config: ${path} is larger than the limit of 1 MiB: check that it is etcd-syncer's configuration file`;
  throw new SyncerError('CONFIG_FILE', text);
}
