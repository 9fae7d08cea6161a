import type { Command } from 'commander';
import { shellQuote } from '../../base/util/shell-quote.ts';

/** A flag with its dashes, and its value if it takes one. */
type Argument = readonly [flag: string, value?: string | undefined];

const LOGINS = ['--user', '--source-user', '--dest-user'];

/** A command as the operator typed it, from which a corrected or a next command is derived. */
export class CommandLine {
  readonly #name: string;
  readonly #args: readonly Argument[];

  /**
   * Adds the endpoints that a variable or a default has supplied, so that the line means the same
   * cluster in another shell.
   *
   * @param command has been parsed, and takes only flags
   */
  static of(command: Command): CommandLine {
    const words = command.parent?.args.slice(1) ?? [];
    const args: Argument[] = [];
    for (let word = words.shift(); word !== undefined; word = words.shift()) {
      const [flag = '', value] = word.split(/=(.*)/s);
      const option = command.options.find(({ long }) => long === flag);
      const hasNext = option?.required || (option?.optional && !words[0]?.startsWith('-'));
      if (option) args.push([flag, value ?? (hasNext ? words.shift() : undefined)]);
    }
    const typed = new CommandLine(command.name(), args);
    const { endpoints } = command.opts<{ endpoints?: string }>();
    return endpoints && !typed.has('--endpoints') ? typed.add('--endpoints', endpoints) : typed;
  }

  private constructor(name: string, args: readonly Argument[]) {
    this.#name = name;
    this.#args = args;
  }

  has(flag: string): boolean {
    return this.#args.some(([each]) => each === flag);
  }

  forCommand(name: string): CommandLine {
    return new CommandLine(name, this.#args);
  }

  without(...flags: readonly string[]): CommandLine {
    const kept = this.#args.filter(([flag]) => !flags.includes(flag));
    return new CommandLine(this.#name, kept);
  }

  add(flag: string, value?: string): CommandLine {
    return new CommandLine(this.#name, [...this.#args, [flag, value]]);
  }

  set(flag: string, value?: string): CommandLine {
    return this.without(flag).add(flag, value);
  }

  /** Gives one of a flag's values to another flag. */
  move(value: string | undefined, from: string, to: string): CommandLine {
    const moved = (arg: Argument): Argument =>
      arg[0] === from && arg[1] === value ? [to, value] : arg;
    return new CommandLine(this.#name, this.#args.map(moved));
  }

  /** Never contains a password. */
  toString(): string {
    const words = this.without('--password').#args.map(([flag, value]) =>
      value === undefined ? flag : `${flag}=${shellQuote(withoutPassword(flag, value))}`,
    );
    return ['etcd-syncer', this.#name, ...words].join(' ');
  }
}

function withoutPassword(flag: string, value: string): string {
  if (LOGINS.includes(flag)) return value.replace(/:.*/s, '');
  return /(endpoints|peers|urls?)$/.test(flag) ? value.replace(/^(\w+:\/\/)?.*@/s, '$1') : value;
}
