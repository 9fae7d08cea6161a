import type { Command } from 'commander';
import type { Search } from '../pair/find/find-options.ts';

const STARTING = ['run', 'bootstrap', 'gateway'];
/** These write at most a file that their flags name. */
const READING = [
  'init',
  'preflight',
  'config',
  'status',
  'lift',
  'history',
  'restore',
  'auth held',
  'log dump',
  'snapshot inspect',
];

/**
 * Returns what a parsed command does to its pair. An unlisted command counts as a change, and so
 * does a --dry-run, which must refuse whatever the real run would.
 */
export function effectOf(command: Command): Search['effect'] {
  const name = nameOf(command);
  if (STARTING.includes(name)) return 'starts';
  const isReading =
    READING.includes(name) ||
    (name === 'check' && command.opts().repair !== true) ||
    (name === 'fence' && command.opts().stopWrites !== true) ||
    (name === 'log-level' && command.args.length === 0);
  return isReading ? 'reads' : 'changes';
}

/** Includes the parent of a sub-command. */
export function nameOf(command: Command): string {
  const { parent } = command;
  return parent?.parent ? `${parent.name()} ${command.name()}` : command.name();
}
