import { readFileSync } from 'node:fs';
import { type Document, isCollection, isScalar, LineCounter, parseDocument, Scalar } from 'yaml';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { closestNames, normalizeName } from '../base/util/closest.ts';
import { OPTIONS } from './options.ts';

/** A value and the place it came from, for errors and for `etcd-syncer config`. */
export interface Given {
  readonly value: unknown;
  readonly origin: 'flag' | 'variable' | 'file' | 'default';
  /** The flag, the variable, `path:line:column`, or `default`. */
  readonly from: string;
}

const NAMES = Object.values(OPTIONS).map(option => option.flag);
/**
 * An option at the beginning of its line, as editors and chats write it: with the colon or the blanks of another script, or
 * with none behind the colon. YAML takes neither for an option.
 */
const OPTION = new RegExp(`^(${NAMES.join('|')})[^\\S\\n]*[:：][^\\S\\n]*(?=\\S|$)`, 'gmu');
/** Quotes that word processors put in the place of " and '. */
const TYPOGRAPHIC = /^[“”„‟‘’‚‛«»]/u;

/** The options of the YAML file at `path`, by flag name. Errors: CONFIG_FILE, CONFIG_INVALID; both name the line. */
export function readConfigFile(path: string): Map<string, Given> {
  let source: string;
  try {
    source = readFileSync(path, 'utf8');
  } catch (error) {
    throw new SyncerError('CONFIG_FILE', `--config: ${errorText(error)}`, {}, { cause: error });
  }
  const lines = new LineCounter();
  const place = (offset: number): string => {
    const { line, col } = lines.linePos(offset);
    return `${path}:${line}:${col}`;
  };
  const document = parseDocument(source.replaceAll(/\r\n?/g, '\n').replaceAll(OPTION, '$1: '), {
    lineCounter: lines,
    // Text stays as it is written, also that of numbers; only what is not there is null.
    schema: 'failsafe',
    customTags: ['null'],
    // Pretty errors quote the lines around the fault, and those may hold a password.
    prettyErrors: false,
  });
  const [fault] = document.errors;
  if (fault !== undefined) {
    throw new SyncerError('CONFIG_FILE', `${place(fault.pos[0])}: ${reasonOf(fault)}`);
  }
  const values = valuesOf(document, path);
  if (typeof values !== 'object' || values === null || Array.isArray(values)) {
    throw new SyncerError('CONFIG_FILE', `${path}: must hold options as \`name: value\``);
  }
  const given = new Map<string, Given>();
  for (const [name, value] of Object.entries(values)) {
    const node = document.get(name, true) as { range?: [number, number, number] } | undefined;
    const from = place(node?.range?.[0] ?? 0);
    if (!NAMES.includes(name as (typeof NAMES)[number])) {
      throw new SyncerError('CONFIG_INVALID', `${from}: there is no option ${name}${hint(name)}`);
    }
    if (isQuotedOddly(node)) {
      const text = `${from}: ${name} has typographic quotes: write " instead`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    if (value !== null) given.set(name, { value, origin: 'file', from });
  }
  return given;
}

/** Words the parser's error for readers who know YAML only from examples. */
function reasonOf({ code, message }: Document['errors'][number]): string {
  if (code === 'MULTIPLE_DOCS') return 'a second document begins here: take out the line ---';
  if (code === 'MULTILINE_IMPLICIT_KEY' || code === 'MISSING_CHAR') {
    return `a line here is not \`name: value\` (${message})`;
  }
  return message;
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

function isQuotedOddly(node: unknown): boolean {
  if (isCollection(node)) return node.items.some(isQuotedOddly);
  return isScalar(node) && node.type === Scalar.PLAIN && TYPOGRAPHIC.test(String(node.value));
}

/** Errors: CONFIG_FILE for an alias (`*name`) of nothing. */
function valuesOf(document: Document, path: string): unknown {
  try {
    return document.toJS() ?? {};
  } catch (error) {
    throw new SyncerError('CONFIG_FILE', `${path}: ${errorText(error)}`, {}, { cause: error });
  }
}
