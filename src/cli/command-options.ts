import {
  type Command as Commander,
  Option as CommanderOption,
  Help,
  InvalidArgumentError,
} from 'commander';
import type { GivenFlags } from '../config/load.ts';
import { loadConfig } from '../config/load.ts';
import type { Command, Option } from '../config/option.ts';
import type { Config } from '../config/options.ts';
import { environmentName, optionsByHeading } from '../config/options.ts';

/** Where commander puts options without a heading. */
const OWN_OPTIONS = 'Options:';
const FOOTER = `
Each option but those of the first list is also a variable, such as ${environmentName('data-dir')} for --data-dir, and a key of the file that
--config names.`;

/** Gives a command its options from the table, below those that it alone has. */
export function addOptions(commander: Commander, command: Command): Commander {
  commander.configureHelp({ groupItems: ownFirst }).addHelpText('after', FOOTER);
  for (const [name, option, heading] of optionsByHeading()) {
    if (!option.commands.includes(command)) continue;
    const flags = `--${option.flag}${option.placeholder === undefined ? '' : ` ${option.placeholder}`}`;
    const given = new CommanderOption(flags, describe(option)).argParser(
      (value: string, before: unknown) =>
        option.kind === 'list' && Array.isArray(before)
          ? [...before, value]
          : option.kind === 'list'
            ? [value]
            : value,
    );
    // Commander reads --no-x as the opposite of --x; ours is an option of its own.
    given.negate = false;
    given.attributeName = () => name;
    given.helpGroup(`${heading}:`);
    commander.addOption(given);
  }
  return commander;
}

/** Commander has the groups in the order in which their first options were added. */
function ownFirst<T extends Commander | CommanderOption>(
  all: T[],
  visible: T[],
  groupOf: (item: T) => string,
): Map<string, T[]> {
  const groups = new Help().groupItems(all, visible, groupOf);
  const own = groups.get(OWN_OPTIONS);
  return own === undefined ? groups : new Map([[OWN_OPTIONS, own], ...groups]);
}

function describe({ help, default: initial }: Option): string {
  const text = Array.isArray(initial) ? initial.join(',') : initial;
  const byDefault =
    text === undefined || text === '' || text === false ? '' : ` (default: ${String(text)})`;
  return `${help}${byDefault}`;
}

/** Loads a command's configuration from the flags that commander has parsed. Errors: those of loadConfig. */
export function configOf(options: Record<string, unknown>): Config {
  return loadConfig(options as GivenFlags, process.env);
}

/** The value of a flag that counts something. */
export function parseCount(text: string): number {
  const count = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(count)) {
    throw new InvalidArgumentError('must be a whole number.');
  }
  return count;
}

/** An ID as `status` and `etcdctl -w json --hex` print it. Errors: commander's InvalidArgumentError. */
export function parseClusterId(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/.test(text)) throw new InvalidArgumentError('must be a hex number.');
  return BigInt(`0x${text}`);
}
