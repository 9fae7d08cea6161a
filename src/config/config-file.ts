import { existsSync, readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type Document, isCollection, isScalar, LineCounter, parseDocument, Scalar } from 'yaml';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { closestNames, normalizeName } from '../base/util/closest.ts';
import { namesOf } from './option.ts';
import { OPTIONS } from './options.ts';

/** An unparsed value and its origin, for error messages and `etcd-syncer config`. */
export interface RawSetting {
  readonly value: unknown;
  readonly origin: 'flag' | 'variable' | 'file' | 'default';
  /** The flag, the variable, `path:line:column`, or `default`. */
  readonly from: string;
}

const NAMES = Object.values(OPTIONS).flatMap(namesOf);
const FILE_NAMES: readonly string[] = Object.values(OPTIONS)
  .filter(({ placeholder }) => placeholder === '<file>')
  .flatMap(namesOf);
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
  let source: string;
  try {
    source = readFileSync(path, 'utf8');
  } catch (error) {
    throw new SyncerError('CONFIG_FILE', `--config: ${errorText(error)}`, {}, { cause: error });
  }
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
  const given = new Map<string, RawSetting>();
  for (const [name, value] of Object.entries(values)) {
    const node = document.get(name, true) as { range?: [number, number, number] } | undefined;
    const from = locationOf(node?.range?.[0] ?? 0);
    if (!NAMES.includes(name as (typeof NAMES)[number])) {
      throw new SyncerError('CONFIG_INVALID', `${from}: unknown option ${name}${hint(name)}`);
    }
    if (hasTypographicQuotes(node)) {
      const text = `${from}: ${name} has typographic quotes: use " instead`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    if (value === null) continue;
    const isPath = FILE_NAMES.includes(name) && typeof value === 'string';
    given.set(name, { value: isPath ? locate(value, path) : value, origin: 'file', from });
  }
  return given;
}

/** A relative path is tried in the working directory, and then beside the configuration file. */
function locate(path: string, configFile: string): string {
  const beside = resolve(dirname(configFile), path);
  return path !== '' && !existsSync(path) && existsSync(beside) ? beside : path;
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
