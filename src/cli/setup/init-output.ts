import type { Finding } from '../../base/errors/finding.ts';
import { isDryRun } from '../../base/util/dry-run.ts';
import { printable } from '../../base/util/printable.ts';
import { ownNameOf } from '../../config/names.ts';
import type { Config } from '../../config/options.ts';
import { installedUnitOf } from '../../config/systemd.ts';
import { isShownByInit } from '../../init/shown-findings.ts';
import { printChange, type Reported } from '../terminal/change.ts';
import { type Line, mapLines, printGeneral } from '../terminal/print.ts';
import { runnable, withManualPaths } from '../terminal/runnable.ts';
import { numbered, type Step } from './init-steps.ts';
import { printFinding } from './preflight.ts';

const EXIT_NOT_READY = 3;

export interface InitResult {
  readonly ready: boolean;
  /** Those that were written, or that a dry run would write. */
  readonly files: readonly string[];
  /** Absent until the configuration exists. */
  readonly config?: Config | undefined;
  readonly steps?: readonly Step[];
  /** True if a cluster was changed. */
  readonly hasSetPassword?: boolean | undefined;
  /** The text of a configuration that is new. */
  readonly text?: string | undefined;
}

/** Prints what `init` does as it happens, or collects it for one JSON object. */
export class InitOutput {
  readonly #out: string;
  readonly #json: boolean;
  readonly #notes: string[] = [];
  readonly #findings: Finding[] = [];

  constructor(out: string, json: boolean) {
    this.#out = out;
    this.#json = json;
  }

  note(lines: readonly Line[]): void {
    this.#notes.push(...lines.map(line => withManualPaths(String(line).trim())).filter(Boolean));
    this.#print(lines);
  }

  finding(finding: Finding): void {
    this.#findings.push({ ...finding, text: runnable(finding.text) });
    if (!this.#json && isShownByInit(finding)) printFinding(finding);
  }

  /** Also sets the exit code. */
  end({ ready, files, config, text, hasSetPassword, ...result }: InitResult): Reported {
    // A dry run's steps would name files that do not exist.
    const steps = isDryRun() ? [] : (result.steps ?? []).filter(step => step.length > 0);
    const preview = isDryRun() ? text : undefined;
    if (steps.length > 0) this.#print(['Next:', ...numbered(steps)]);
    if (isDryRun() && files.length > 0)
      this.#print(['Without --dry-run, init writes:', ...files.map(indent)]);
    if (preview)
      this.#print([`${this.#out} would be:`, ...preview.trimEnd().split('\n').map(indent)]);
    if (!ready) process.exitCode = EXIT_NOT_READY;
    const object = {
      changed: !isDryRun() && (files.length > 0 || hasSetPassword === true),
      ready,
      name: (config && ownNameOf(config)) ?? null,
      config: this.#out,
      data_dir: config?.dataDir.path ?? null,
      http_listen: config?.httpListen ?? null,
      unit: installedUnitOf(this.#out),
      files,
      notes: this.#notes,
      findings: this.#findings,
      next_steps: steps.map(step => withManualPaths(step.join('\n'))),
      config_text: preview,
    };
    return printChange({ json: this.#json }, object, () => []);
  }

  #print(lines: readonly Line[]): void {
    if (this.#json || lines.length === 0) return;
    printGeneral(
      process.stdout,
      mapLines(lines, line => printable(withManualPaths(line))),
    );
  }
}

function indent(line: string): string {
  return line && `  ${line}`;
}
