import type { z } from 'zod';
import { path } from './values.ts';

/** An option as its table has it. */
interface OptionRow {
  readonly schema: z.ZodType;
  /** The default in command-line form: a list for an option that takes several, false for one that is on or off. */
  readonly default?: string | readonly string[] | false;
  readonly placeholder?: string;
  readonly help: string;
  readonly commands: readonly Command[];
}

/** An option with its flag and kind, which follow from its name and its default. */
export interface Option extends OptionRow {
  /** Without dashes; the environment's and the file's names follow from it. */
  readonly flag: string;
  readonly kind: 'text' | 'list' | 'flag';
}

/** Every command that takes options of the table. */
const COMMANDS = [
  'run',
  'bootstrap',
  'check',
  'probe',
  'leave',
  'promote',
  'status',
  'log-dump',
  'auth',
] as const;
export type Command = (typeof COMMANDS)[number];

/** For each part of the program, the commands that need it and therefore take its options. */
export const NEEDING = {
  anything: COMMANDS,
  source: ['run', 'bootstrap', 'check', 'probe', 'leave', 'promote'],
  seat: ['run', 'bootstrap', 'leave', 'promote'],
  replication: ['run', 'bootstrap', 'promote'],
  destination: ['run', 'bootstrap', 'check', 'probe', 'promote'],
  writing: ['run', 'bootstrap', 'check', 'promote'],
  httpServer: ['run', 'bootstrap', 'check', 'status', 'promote'],
  httpClient: ['run', 'check', 'status', 'promote'],
} as const satisfies Readonly<Record<string, readonly Command[]>>;

/** Options by the names that they have in the code. */
export type OptionTable = Readonly<Record<string, OptionRow>>;

/** A file that need not be given. */
export function file(help: string, commands: readonly Command[]) {
  return { schema: path.optional(), placeholder: '<file>', help, commands } as const;
}

/** The option `sourceEndpoints` has the flag `source-endpoints`. */
export function optionOf(name: string, row: OptionRow): Option {
  const flag = name.replaceAll(/[A-Z]/g, letter => `-${letter.toLowerCase()}`);
  const kind = Array.isArray(row.default) ? 'list' : row.default === false ? 'flag' : 'text';
  return { ...row, flag, kind };
}

/** The parsed values of an option table: durations in seconds, sizes in bytes. */
export type ValuesOf<Table extends OptionTable> = {
  readonly [Name in keyof Table]: z.output<Table[Name]['schema']>;
};
