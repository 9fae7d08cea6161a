#!/usr/bin/env node
/**
 * Mutation testing: introduces one bug at a time into the source, and reports which test catches it.
 * Works on a temporary copy of the repository, so the working tree is never changed.
 *
 *   node scripts/mutate.mjs [--write] [--only=TEXT] [test/AREA/mutations.json ...]
 *
 * A table is a JSON array of { what, file, search, replace, tests }: `search` must occur exactly once in
 * `file`; `tests` are the files or folders to run. `--write` saves the results as MUTATIONS.md
 * next to each table. Exits with 1 if a mutation survives.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, relative } from 'node:path';
import { transformSync } from 'esbuild';

const ROOT = join(import.meta.dirname, '..');
const NOT_COPIED = new Set(['node_modules', 'release', '.git', 'dist', 'coverage']);

const args = process.argv.slice(2);
const write = args.includes('--write');
const only = args.find(arg => arg.startsWith('--only='))?.slice('--only='.length);
const named = args.filter(arg => !arg.startsWith('--')).map(path => join(process.cwd(), path));
const tables = named.length > 0 ? named : allTables();

const copy = mkdtempSync(join(tmpdir(), 'mutate-'));
let survived = 0;
try {
  cpSync(ROOT, copy, {
    recursive: true,
    filter: path => !NOT_COPIED.has(basename(path)),
  });
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'), 'dir');
  for (const table of tables) runTable(table);
} finally {
  rmSync(copy, { recursive: true, force: true });
}
process.exitCode = survived > 0 ? 1 : 0;

function allTables() {
  return readdirSync(join(ROOT, 'test'), { recursive: true })
    .filter(name => name.endsWith('mutations.json'))
    .map(name => join(ROOT, 'test', name));
}

function runTable(table) {
  const rows = JSON.parse(readFileSync(table, 'utf8')).filter(
    ({ what, file }) => only === undefined || what.includes(only) || file.includes(only),
  );
  const tests = [...new Set(rows.flatMap(row => row.tests))];
  const before = firstFailure(tests, { withErrors: true });
  if (before !== undefined) throw new Error(`tests fail without any mutation: ${before}`);
  const results = rows.map(row => {
    const caught = withMutation(
      row,
      () => failureAsLastTime(table, row) ?? firstFailure(row.tests),
    );
    if (caught === undefined) survived += 1;
    process.stdout.write(`${caught === undefined ? 'SURVIVED' : 'caught  '} ${row.what}\n`);
    if (caught !== undefined) process.stdout.write(`         by ${caught}\n`);
    return { ...row, caught };
  });
  if (write && only === undefined)
    writeFileSync(join(dirname(table), 'MUTATIONS.md'), report(table, results));
}

/** Tries only the test that MUTATIONS.md names, which takes a fraction of the time of all. */
function failureAsLastTime(table, { what, tests }) {
  const results = join(dirname(table), 'MUTATIONS.md');
  const rows = existsSync(results) ? readFileSync(results, 'utf8').split('\n') : [];
  const row = rows.find(each => each.includes(`| ${cell(what)} |`)) ?? '';
  const [, file = '', name] = /\| (test\/\S+): (.*) \|$/.exec(row) ?? [];
  if (!(tests.some(each => file.startsWith(each)) && existsSync(join(copy, file))))
    return undefined;
  return firstFailure([file, `--testNamePattern=${name.replaceAll(/\W/g, '.')}`]);
}

/** Runs `act` with the mutation applied to the copy. */
function withMutation({ what, file, search, replace }, act) {
  const path = join(copy, file);
  const text = readFileSync(path, 'utf8');
  const count = text.split(search).length - 1;
  if (count !== 1) throw new Error(`${what}: the search text occurs ${count} times in ${file}`);
  const mutated = text.replace(search, () => replace);
  // Throws on a syntax error, which would fail every test and so count as caught.
  transformSync(mutated, { loader: 'ts', sourcefile: `${what}: ${file}` });
  writeFileSync(path, mutated);
  try {
    return act();
  } finally {
    writeFileSync(path, text);
  }
}

/** The name of the first failing test, or undefined if all pass. */
function firstFailure(tests, { withErrors = false } = {}) {
  // Tests with servers run the compiled program.
  if (tests.some(name => name.endsWith('.etcd.test.ts')))
    execFileSync(process.execPath, [join(copy, 'scripts', 'build.mjs')], { stdio: 'pipe' });
  const output = join(copy, 'mutate-result.json');
  rmSync(output, { force: true });
  const vitest = join(ROOT, 'node_modules', 'vitest', 'vitest.mjs');
  const run = spawnSync(
    process.execPath,
    [vitest, 'run', ...tests, '--bail=1', '--reporter=json', `--outputFile=${output}`],
    { cwd: copy, encoding: 'utf8' },
  );
  if (run.status === 0) return undefined;
  if (!existsSync(output))
    throw new Error(`vitest produced no result file:\n${run.stdout}${run.stderr}`);
  const { testResults } = JSON.parse(readFileSync(output, 'utf8'));
  for (const { name, assertionResults } of testResults) {
    const failed = assertionResults.find(({ status }) => status === 'failed');
    if (failed === undefined) continue;
    const title = `${relative(copy, name)}: ${failed.fullName}`;
    return withErrors ? [title, ...failed.failureMessages].join('\n') : title;
  }
  // A file that fails to load does not show that any of its tests would catch the bug.
  const errors = testResults.flatMap(({ name, message }) =>
    message ? `${name}: ${message}\n` : [],
  );
  throw new Error(
    `vitest failed without a failing test:\n${errors.join('')}${run.stdout}${run.stderr}`,
  );
}

function cell(text) {
  return text.replaceAll('|', '\\|').replaceAll('\n', ' ');
}

function report(table, results) {
  return [
    '# Mutation test results',
    '',
    `Generated by \`node scripts/mutate.mjs --write ${relative(ROOT, table)}\`. Each row is a bug that was introduced on purpose, and the first test that failed because of it.`,
    '',
    '| File | Mutation | Caught by |',
    '|---|---|---|',
    ...results.map(
      ({ file, what, caught }) => `| ${file} | ${cell(what)} | ${cell(caught ?? '**survived**')} |`,
    ),
    '',
  ].join('\n');
}
