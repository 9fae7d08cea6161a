import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { findProgram } from '../kit/find-program.ts';
import { CHART } from './chart-values.ts';
import { ROOT } from './files.ts';

export const HELM = findProgram('HELM_BIN', ['helm']);

type Labels = Readonly<Record<string, string>>;

export interface Container {
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly startupProbe?: { readonly initialDelaySeconds: number };
  readonly livenessProbe: { readonly httpGet: unknown };
  readonly readinessProbe: { readonly httpGet: unknown };
}

export interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Labels };
  readonly data?: Labels;
  // biome-ignore lint/suspicious/noExplicitAny: there are a dozen kinds, and the tests assert on every field that they read.
  readonly spec?: any;
}

/** Creates a folder that is removed when the current test ends. */
export function temporaryFolder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-chart-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

/** Returns helm's output, or throws with its error message. */
function helm(command: readonly string[], values: unknown, chart = join(ROOT, CHART)): string {
  const path = join(temporaryFolder(), 'values.yaml');
  writeFileSync(path, stringify(values));
  const args = [...command, chart, '--namespace=standby', `--values=${path}`];
  return execFileSync(HELM ?? '', args, { encoding: 'utf8', stdio: 'pipe' });
}

export function lint(values: unknown): string {
  return helm(['lint', '--strict'], values);
}

const rendered = new Map<string, readonly Resource[]>();

/**
 * Renders the release `east` in the namespace `standby`, once for each set of values. An upgrade
 * accepts the values of every earlier release, and an installation only some of them.
 */
export function render(
  values: unknown,
  action: 'upgrade' | 'install' = 'upgrade',
): readonly Resource[] {
  const key = JSON.stringify([values, action]);
  const command = ['template', `--is-upgrade=${action === 'upgrade'}`, 'east'];
  const all =
    rendered.get(key) ??
    parseAllDocuments(helm(command, values)).map(document => {
      expect(document.errors).toEqual([]);
      return document.toJS() as Resource;
    });
  rendered.set(key, all);
  return all;
}

/** `helm template` omits the notes and `helm install` needs a cluster, so a copy of the chart includes them in a template. */
export function notesOf(values: unknown): string {
  const chart = temporaryFolder();
  cpSync(join(ROOT, CHART), chart, { recursive: true });
  const template = 'notes: {{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}';
  writeFileSync(join(chart, 'templates/notes.yaml'), template);
  return parse(
    helm(['template', '--is-upgrade', '--show-only=templates/notes.yaml', 'east'], values, chart),
  ).notes;
}

export function find(all: readonly Resource[], kind: string, name = 'east-etcd-syncer'): Resource {
  const found = all.find(each => each.kind === kind && each.metadata.name === name);
  if (found === undefined) throw new Error(`no ${kind} ${name}`);
  return found;
}

export function containerOf(all: readonly Resource[], name?: string): Container {
  return find(all, 'StatefulSet', name).spec.template.spec.containers[0];
}
