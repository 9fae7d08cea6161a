// Runs the commands in a page of the manual, and records their output. See test/guides/README.md.
import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Shell } from './shell.ts';

export interface BlockOptions {
  /** The exit code of the block's last command; defaults to 0. All others must succeed. */
  readonly exitCode?: number;
  /** Puts this run's values, such as a revision, into each command. The page gets the result. */
  readonly edit?: (command: string) => string;
  /** Selects the lines of output that the page shows. */
  readonly excerpt?: RegExp;
}

/** Captures a marked block's opening lines, indentation, name, language and contents. */
const BLOCK = /^(( *)<!-- run: (\S+) -->\n+\2```(console|sh)\n)(.*?)(?=^\2```$)/gms;

/** Matches a command with its continuation lines, and with any here-document. */
const COMMAND = /(?<=^\$ )(?:.*\\\n)*(?:.*<<'?(\w+)'?.*\n(?:.*\n)*?\1$|.*)/gm;

/** A page does not wrap its code blocks, as a terminal would. */
const COLUMNS = 110;

export class Guide {
  readonly #path: string;
  /** The new contents of each block that has run. */
  readonly #recorded = new Map<string, string>();

  /** @param page a path, relative to docs/ */
  constructor(page: string) {
    this.#path = resolve(import.meta.dirname, '../../docs', page);
  }

  get text(): string {
    return readFileSync(this.#path, 'utf8');
  }

  /** Runs a block's commands, and returns all of their output. */
  async run(
    name: string,
    shell: Pick<Shell, 'execute'>,
    { exitCode = 0, edit = command => command, excerpt }: BlockOptions = {},
  ): Promise<string> {
    const { isScript, commands } = this.#block(name);
    let [printed, transcript] = ['', ''];
    for (const [i, command] of commands.map(text => edit(text)).entries()) {
      const result = await shell.execute(isScript ? failingAtAnyError(command) : command);
      if (result.exitCode !== (i === commands.length - 1 ? exitCode : 0))
        throw new Error(
          `${this.#path}: ${command}: exit code ${result.exitCode}\n${result.output}`,
        );
      printed += result.output;
      transcript += isScript ? command : `$ ${command}\n${shown(result.output, excerpt)}`;
    }
    this.#recorded.set(name, transcript);
    return printed;
  }

  /** Checks that every marked block has run. With `REWRITE=1`, also updates the page. */
  finish(rewrites: boolean = process.env.REWRITE === '1'): void {
    const page = this.text;
    for (const [, name = ''] of page.matchAll(/<!-- run: (.*?) -->/g))
      if (!this.#recorded.has(name)) throw new Error(`${this.#path}: "${name}" has not run`);
    if (!rewrites) return;
    const withRecording = (_: string, opening: string, indent: string, name: string): string =>
      opening + this.#recorded.get(name)?.replaceAll(/^(?=.)/gm, indent);
    writeFileSync(this.#path, page.replaceAll(BLOCK, withRecording));
  }

  #block(name: string): { readonly isScript: boolean; readonly commands: readonly string[] } {
    const all = [...this.text.matchAll(BLOCK)];
    const named = all.filter(block => block[3] === name);
    const [, , indent = '', , language, contents = ''] = named[0] ?? [];
    const text = contents.replaceAll(new RegExp(`^${indent}`, 'gm'), '');
    const isScript = language === 'sh';
    const commands = isScript ? [text] : text.match(COMMAND);
    if (named.length !== 1 || commands === null)
      throw new Error(`${this.#path} needs exactly one block of commands named "${name}"`);
    return { isScript, commands };
  }
}

/** Makes a script fail if any of its commands does. Unlike `set -e`, this keeps the session open. */
function failingAtAnyError(script: string): string {
  return `failure=0; trap 'failure=$?' ERR\n${script}\ntrap - ERR; (exit $failure)`;
}

/** Replaces each run of lines that `excerpt` does not match with `...`. */
function shown(output: string, excerpt: RegExp = /^/): string {
  if (output.trim() === '') return '';
  return output
    .trimEnd()
    .split('\n')
    .map(line => (excerpt.test(line) ? `${wrap(line.trimEnd())}\n` : '...\n'))
    .join('')
    .replaceAll(/^(?:\.\.\.\n)+/gm, '...\n');
}

/** Breaks a long line between words, and indents the rest. A suggested command stays in one line. */
function wrap(line: string, indent = `${/^ */.exec(line)?.[0]}  `): string {
  const at = line.lastIndexOf(' ', COLUMNS);
  const isCommand = /^ +etcd(?:-syncer|ctl|utl)(?: [a-z]+)* --/.test(line);
  if (line.length <= COLUMNS || at <= indent.length || isCommand) return line;
  return `${line.slice(0, at).trimEnd()}\n${wrap(indent + line.slice(at + 1), indent)}`;
}
