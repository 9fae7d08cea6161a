// Compares lmdb with other embedded stores on the workload of src/storage/state.
// Usage: `npm run bench:state [-- KEYS [MODULES]]`
// Stores that are not dependencies are loaded from the folder MODULES if given. Otherwise they are
// installed into a temporary folder, which is removed at the end.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Measured } from './state-workload.ts';

const KEYS = Number(process.argv[2] ?? 1_000_000);
const INSTALLED = process.argv[3];
const CANDIDATES = [
  { name: 'lmdb', install: undefined },
  { name: 'better-sqlite3', install: 'better-sqlite3@12.11.1' },
  { name: 'classic-level', install: 'classic-level@3.0.0' },
] as const;

const here = import.meta.dirname;
const print = (text: string): boolean => process.stdout.write(`${text}\n`);
const MIB = 1024 * 1024;

/**
 * Installs a package, and reports whether it needed its install script (a compiler, or a download
 * from outside the registry).
 */
function install(modules: string, spec: string): string {
  if (modules === INSTALLED) return 'before';
  mkdirSync(modules);
  writeFileSync(join(modules, 'package.json'), '{"private":true}');
  const npm = (...more: string[]) =>
    execFileSync('npm', ['install', '--no-save', '--no-audit', '--no-fund', ...more, spec], {
      cwd: modules,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
  const started = performance.now();
  npm('--ignore-scripts');
  try {
    execFileSync(process.execPath, ['-e', probe(spec)], { cwd: modules, stdio: 'ignore' });
    return `without scripts, ${elapsed(started)}`;
  } catch {
    rmSync(join(modules, 'node_modules'), { recursive: true, force: true });
    npm();
    return `with its install script, ${elapsed(started)}`;
  }
}

/** Returns a script that opens the store, because a native addon may be loaded lazily. */
function probe(spec: string): string {
  return spec.startsWith('better-sqlite3')
    ? "new (require('better-sqlite3'))(':memory:')"
    : "require('classic-level')";
}

function elapsed(startedMs: number): string {
  return `${Math.round((performance.now() - startedMs) / 1_000)} s`;
}

function versionOf(folder: string, name: string): string {
  const text = readFileSync(join(folder, 'node_modules', name, 'package.json'), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}

function row(name: string, installed: string, measured: Measured): string {
  const micros = (value: number): string => `${value.toFixed(value < 10 ? 1 : 0)} µs`;
  const cells = [
    name,
    installed,
    micros(measured.putCpu),
    `${measured.commitP50.toFixed(1)} / ${measured.commitP99.toFixed(1)} ms`,
    micros(measured.getCpu),
    `${micros(measured.scanCpu)}${measured.isScanSync ? '' : ', async only'}`,
    `${Math.round(measured.anonBytes / MIB)} of ${Math.round(measured.rssBytes / MIB)} MiB`,
    `${Math.round(measured.diskBytes / MIB)} MiB`,
  ];
  return `| ${cells.join(' | ')} |`;
}

const root = mkdtempSync(join(tmpdir(), 'etcd-syncer-bench-'));
try {
  print(
    `${cpus().length} cores, Node.js ${process.version}, ${KEYS} keys with values of 256 bytes\n`,
  );
  print(
    '| Store | Installs | CPU per put, 1000 per commit | Commit p50 / p99 | CPU per random get | CPU per scanned key | Anonymous memory of RSS | Disk |',
  );
  print('|---|---|---|---|---|---|---|---|');
  for (const { name, install: spec } of CANDIDATES) {
    const dir = join(root, name);
    mkdirSync(dir);
    const modules = INSTALLED ?? join(root, `${name}-modules`);
    const how = spec === undefined ? 'without scripts' : install(modules, spec);
    const version = versionOf(spec === undefined ? join(here, '..') : modules, name);
    const printed = execFileSync(
      process.execPath,
      ['--import', 'tsx', join(here, 'state-workload.ts'), name, dir, modules, String(KEYS)],
      { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] },
    );
    print(row(`${name} ${version}`, how, JSON.parse(printed) as Measured));
    rmSync(dir, { recursive: true });
  }
} finally {
  rmSync(root, { recursive: true, force: true });
}
