import type { z } from 'zod';
import type { Configuration } from '../base/model/configuration.ts';
import { path } from './values.ts';

/*
 * The types and helpers with which the files in options/ declare their options. Together those
 * files form the "option table".
 */

/** An option as it is declared in the option table. */
interface OptionRow {
  readonly schema: z.ZodType;
  /** The default in command-line form: an array for a list option, and false for an on/off flag. */
  readonly default?: string | readonly string[] | false;
  readonly placeholder?: string;
  /**
   * For a duration: the numbers that are likely to mean seconds if they have no unit. Any other,
   * except 0, is refused. A smaller one was probably meant in `unit`, and a larger one in ms.
   */
  readonly plausibleSeconds?: {
    readonly min?: number;
    readonly max?: number;
    readonly unit?: 'm' | 'h';
  };
  readonly help: string;
  readonly commands: readonly Command[];
  /** The configurations in which the option has an effect. Setting it in another one draws a warning. */
  readonly appliesTo: readonly Configuration[];
  /**
   * Configurations outside `appliesTo` that reject the option instead of ignoring it, each with the
   * reason.
   */
  readonly refusedIn?: Readonly<Partial<Record<Configuration, string>>>;
  /**
   * Configurations outside `appliesTo` that always behave as if the option had one fixed value.
   * Setting that value draws no warning.
   */
  readonly fixedIn?: Readonly<Partial<Record<Configuration, string>>>;
  /** `file`: the named file holds a secret. `login`: the value may be `name:password`. */
  readonly secret?: 'file' | 'login';
  /**
   * Another option that this one depends on. It must be set, or must equal `value` if that is
   * given.
   */
  readonly needs?: { readonly option: string; readonly value?: string };
}

/** An option with its flag and kind, which are derived from its name and default. */
export interface Option extends OptionRow {
  /**
   * The flag without leading dashes. The environment variable and the key in the file are derived
   * from it.
   */
  readonly flag: string;
  readonly kind: 'text' | 'list' | 'flag';
}

/** The commands that take options from the table. */
const COMMANDS = [
  'run',
  'bootstrap',
  'check',
  'probe',
  'leave',
  'promote',
  'switchover',
  'release',
  'status',
  'log-dump',
  'auth',
  'history',
  'undo',
  'gateway',
] as const;
export type Command = (typeof COMMANDS)[number];

/** For each part of the program, the commands that need it and therefore take its options. */
export const COMMANDS_USING = {
  all: COMMANDS,
  source: ['run', 'bootstrap', 'check', 'probe', 'leave', 'promote', 'gateway'],
  sourceClient: [
    'run',
    'bootstrap',
    'check',
    'probe',
    'leave',
    'promote',
    'history',
    'undo',
    'gateway',
  ],
  destinationClient: [
    'run',
    'bootstrap',
    'check',
    'probe',
    'leave',
    'promote',
    'switchover',
    'history',
    'undo',
    'gateway',
  ],
  learner: ['run', 'bootstrap', 'leave', 'promote'],
  standby: ['run', 'check', 'probe', 'leave', 'promote', 'release'],
  peerTls: ['run', 'bootstrap', 'check', 'probe', 'leave', 'promote', 'release'],
  replication: ['run', 'bootstrap', 'promote'],
  destination: ['run', 'bootstrap', 'check', 'probe', 'leave', 'promote', 'switchover'],
  writing: ['run', 'bootstrap', 'check', 'promote'],
  httpServer: ['run', 'bootstrap', 'check', 'status', 'promote', 'switchover'],
  httpClient: ['run', 'check', 'status', 'promote', 'switchover'],
} as const satisfies Readonly<Record<string, readonly Command[]>>;

/** Options by their camelCase names. */
export type OptionTable = Readonly<Record<string, OptionRow>>;

/** Declares an optional file path. */
export function file(help: string) {
  return { schema: path.optional(), placeholder: '<file>', help } as const;
}

/** Declares an optional path to a file with a password, token or private key. */
export function secretFile(help: string) {
  return { ...file(help), secret: 'file' } as const;
}

/** The option `sourceEndpoints` has the flag `source-endpoints`. */
export function optionOf(name: string, row: OptionRow): Option {
  const kind = Array.isArray(row.default) ? 'list' : row.default === false ? 'flag' : 'text';
  return { ...row, flag: flagOf(name), kind };
}

function flagOf(name: string): string {
  return name.replaceAll(/[A-Z]/g, letter => `-${letter.toLowerCase()}`);
}

/** Formats a dependency as it is typed on the command line: `--ha`, `--auth=replicate`. */
export function describeNeed({ option, value }: NonNullable<Option['needs']>): string {
  return `--${flagOf(option)}${value === undefined ? '' : `=${value}`}`;
}

/** The parsed values of an option table: durations in seconds, sizes in bytes. */
export type ValuesOf<Table extends OptionTable> = {
  readonly [Name in keyof Table]: z.output<Table[Name]['schema']>;
};

export function isPath(option: Option, value: unknown): boolean {
  return option.placeholder === '<file>' || isFolder(option, value);
}

/** The value of --archive is a folder unless it is a URL. */
export function isFolder({ flag, placeholder }: Option, value: unknown): boolean {
  return placeholder === '<dir>' || (flag === 'archive' && !/^\w+:\/\//.test(String(value)));
}

/** Returns a value that may be shown or stored: a login's name, and no URL with a password. */
export function withoutSecret({ secret, placeholder }: Option, value: unknown): unknown {
  if (value === undefined) return undefined;
  if (secret === 'login') return String(value).replace(/:.*/s, '');
  return placeholder?.startsWith('<url') && String(value).includes('@') ? undefined : value;
}
