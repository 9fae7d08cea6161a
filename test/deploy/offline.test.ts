import { execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { UNITS } from '../../scripts/package/tree.ts';
import { findProgram } from '../kit/find-program.ts';
import { ROOT } from './files.ts';

/** Highest acceptable exposure score from `systemd-analyze security`, on a scale of 0 to 100. */
const MAX_EXPOSURE = 15;

type Labels = Readonly<Record<string, string>>;

interface Rendered {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels?: Labels };
  readonly spec: {
    readonly selector: Labels & { readonly matchLabels?: Labels };
    readonly podSelector: { readonly matchLabels: Labels };
    readonly endpoints: readonly { readonly port: string }[];
    readonly ports: readonly { readonly name: string }[];
    readonly template: {
      readonly metadata: { readonly labels: Labels };
      readonly spec: { readonly volumes: readonly { readonly configMap?: { name: string } }[] };
    };
  };
}

const KUBECTL = findProgram('KUBECTL_BIN', ['kubectl']) ?? 'kubectl';

describe('the manifests rendered by kustomize', { tags: ['kubectl'] }, () => {
  const render = (name: string): Rendered[] => {
    const text = execFileSync(KUBECTL, ['kustomize', join(ROOT, 'deploy/kubernetes', name)], {
      encoding: 'utf8',
      stdio: 'pipe',
    });
    return parseAllDocuments(text).map(document => document.toJS() as Rendered);
  };

  test("every selector matches the StatefulSet's pods", () => {
    const all = render('base');
    const pods = all.find(({ kind }) => kind === 'StatefulSet')?.spec.template.metadata.labels;
    expect(pods).toBeDefined();
    const selectors = all.flatMap(({ kind, spec }) => {
      if (kind === 'Service') return [spec.selector];
      if (kind === 'NetworkPolicy') return [spec.podSelector.matchLabels];
      if (spec?.selector === undefined) return [];
      return [spec.selector.matchLabels ?? {}];
    });
    expect(selectors).toHaveLength(5);
    for (const selector of selectors) {
      expect(Object.keys(selector)).not.toEqual([]);
      expect(pods).toMatchObject(selector);
    }
  });

  test('the network policy lets neighbouring source members reach the peer port', () => {
    const policy = render('base').find(({ kind }) => kind === 'NetworkPolicy');
    expect(JSON.stringify(policy?.spec)).toContain(
      '{"key":"app.kubernetes.io/name","operator":"In","values":["etcd"]}',
    );
  });

  test('the StatefulSet mounts the generated ConfigMap by its hashed name', () => {
    const all = render('base');
    const generated = all.find(({ kind }) => kind === 'ConfigMap')?.metadata.name;
    expect(generated).toMatch(/^etcd-syncer-\w+$/);
    const volumes = all.find(({ kind }) => kind === 'StatefulSet')?.spec.template.spec.volumes;
    expect(volumes?.flatMap(({ configMap }) => configMap?.name ?? [])).toEqual([generated]);
  });

  test('the ServiceMonitor selects the service and its port', () => {
    const all = render('monitoring');
    const monitor = all.find(({ kind }) => kind === 'ServiceMonitor')?.spec;
    const found = all.filter(
      ({ kind, metadata }) =>
        kind === 'Service' &&
        Object.entries(monitor?.selector.matchLabels ?? {}).every(
          ([name, value]) => metadata.labels?.[name] === value,
        ),
    );
    expect(found.map(({ metadata }) => metadata.name)).toEqual(['etcd-syncer']);
    const ports = found.flatMap(({ spec }) => spec.ports.map(({ name }) => name));
    for (const { port } of monitor?.endpoints ?? []) expect(ports).toContain(port);
  });
});

/**
 * Copies the unit and its drop-ins, points it at an existing node binary, and returns the copy's
 * path.
 */
function unitCopy(unit: string): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-unit-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  cpSync(join(ROOT, 'deploy/systemd'), dir, { recursive: true });
  const path = join(dir, unit);
  writeFileSync(path, readFileSync(path, 'utf8').replace('/usr/bin/node', process.execPath));
  return path;
}

/** Warnings about this unit. Warnings about the host's other units are ignored. */
function unitWarnings(path: string): string[] {
  const { stdout, stderr } = spawnSync('systemd-analyze', ['verify', path], { encoding: 'utf8' });
  return `${stdout}${stderr}`.split('\n').filter(line => line.includes(basename(path, '.service')));
}

describe.each(UNITS)('%s under systemd-analyze', { tags: ['systemd-analyze'] }, unit => {
  test('every setting is accepted, including those of the drop-ins', () => {
    expect(unitWarnings(unitCopy(unit))).toEqual([]);
  });

  test('an unknown setting is reported', () => {
    const path = unitCopy(unit);
    appendFileSync(path, '[Service]\nProtectClok=yes\n');
    expect(unitWarnings(path).join('\n')).toContain("Unknown key 'ProtectClok'");
  });

  test('the exposure score is within the limit', () => {
    const args = ['security', '--offline=true', `--threshold=${MAX_EXPOSURE}`, '--no-pager'];
    const { status, stdout } = spawnSync('systemd-analyze', [...args, unitCopy(unit)], {
      encoding: 'utf8',
    });
    expect(stdout).toContain('Overall exposure level');
    expect(status).toBe(0);
  });
});

test('the service backs off only from the second failure within a minute', () => {
  const unit = unitCopy('etcd-syncer.service');
  const runtime = dirname(unit);
  // This is how systemd lays out a directory that it preserves for a dynamic user.
  mkdirSync(join(runtime, 'private/etcd-syncer'), { recursive: true });
  symlinkSync('private/etcd-syncer', join(runtime, 'etcd-syncer'));
  const [, line = ''] = /^ExecStopPost=.*?'(.*)'$/m.exec(readFileSync(unit, 'utf8')) ?? [];
  const script = `sleep() { printf "$1"; }; ${line.replaceAll('$$', '$').replaceAll('%t', runtime)}`;
  const delayAfter = (SERVICE_RESULT: string): string =>
    spawnSync('sh', ['-c', script], { env: { ...process.env, SERVICE_RESULT }, encoding: 'utf8' })
      .stdout;
  expect(['exit-code', 'success', 'signal'].map(delayAfter)).toEqual(['', '', '9']);
  utimesSync(join(runtime, 'etcd-syncer/failed'), 0, 0);
  expect(delayAfter('exit-code')).toBe('');
});
