import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { generatedPages } from '../scripts/generate-docs.ts';
import { VERSION } from '../src/base/version.ts';
import { startsServers } from './kit/tiers.ts';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const PAGES = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  'bench/README.md',
  ...readdirSync(join(root, 'src'), { withFileTypes: true })
    .filter(entry => entry.isDirectory())
    .map(({ name }) => join('src', name, 'README.md')),
  ...readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter(name => /\/.+\/README\.md$/.test(name))
    .map(name => join('src', name)),
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.md'))
    .map(name => join('docs', name)),
];
const COVERAGE_PAGE = 'docs/internals/testing.md';

describe('mutation tables', () => {
  const tables = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('mutations.json'))
    .map(name => [name] as const);

  test.each(tables)('%s: each mutation matches its source file exactly once', name => {
    const mutations = JSON.parse(readFileSync(join(root, 'test', name), 'utf8')) as {
      readonly what: string;
      readonly file: string;
      readonly search: string;
    }[];
    const misplaced = mutations.filter(
      ({ file, search }) => readFileSync(join(root, file), 'utf8').split(search).length !== 2,
    );
    expect(misplaced.map(({ what }) => what)).toEqual([]);
  });
});

/**
 * Returns the cells of each table row under a heading of a page, including its
 * subsections. Throws if there are no rows or a row has the wrong number of cells, so that a
 * renamed heading or a changed layout cannot disable a check.
 */
function tableRows(page: string, heading: string, columns: number): string[][] {
  const sections = readFileSync(join(root, page), 'utf8').split('\n## ');
  const lines = sections.find(section => section.startsWith(`${heading}\n`))?.split('\n') ?? [];
  const isRule = (line = ''): boolean => line.startsWith('|---');
  const rows = lines
    .filter((line, i) => line.startsWith('|') && !isRule(line) && !isRule(lines[i + 1]))
    .map(line => line.slice(1, -1).split('|'))
    .map(cells => cells.map(cell => cell.trim()));
  if (rows.length === 0) throw new Error(`${page} has no table under "${heading}"`);
  const malformed = rows.find(cells => cells.length !== columns);
  if (malformed !== undefined) throw new Error(`expected ${columns} cells: ${malformed.join('|')}`);
  return rows;
}

/** Returns every code span in a table cell. */
function codeSpans(cell: string): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, text = '']) => text);
}

/** Parses "`FILE`: TITLE (NOTE)". A missing file or title is returned as ''. */
function parseTest(text: string): { readonly file: string; readonly title: string } {
  const [, file = '', title = ''] = /^(?:`([^`]+)`(?:: )?)?(.*?)(?: \([^)]*\))?$/.exec(text) ?? [];
  return { file, title };
}

/** Whether the file has a test with this title. `...` in the title matches any text. */
function hasTitle(file: string, title: string): boolean {
  const parts = title.split('...').map(part => part.trim());
  return readFileSync(join(root, 'test', file), 'utf8')
    .split('\n')
    .filter(line => /^\s*(?:test\b|(?:\].*)?\)\(|['"`])/.test(line))
    .some(line => {
      let at = 0;
      return parts.every(part => {
        const found = line.indexOf(part, at);
        at = found + part.length;
        return found >= 0;
      });
    });
}

test('a test that is left to the nightly run names its reason', () => {
  const left = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts') && !name.startsWith('kit/'))
    .filter(name => readFileSync(join(root, 'test', name), 'utf8').includes('IS_NIGHTLY'));
  expect(left.filter(name => name !== 'repository.test.ts')).toEqual([]);
});

describe('the table of invariants', () => {
  const named = tableRows(COVERAGE_PAGE, 'Invariants', 3).flatMap(([, , tests = '']) =>
    tests.split('; '),
  );

  test.each(named.map(text => [text] as const))('%s', text => {
    const { file, title } = parseTest(text);
    expect(file).toMatch(/\.test\.ts$/);
    if (startsServers(file))
      expect(readFileSync(join(root, 'test', file), 'utf8')).toContain('tag data-safety\n');
    if (title !== '') expect(hasTitle(file, title)).toBe(true);
  });
});

describe.each([
  ['Ways to harm an etcd source', 'transport', 10],
  ['Ways to harm a ZooKeeper source', 'mirror/sources/zookeeper', 5],
] as const)('%s', (heading, folder, minRows) => {
  const rows = tableRows(join('src', folder, 'README.md'), heading, 3);

  test('the table is not empty', () => expect(rows.length).toBeGreaterThan(minRows));

  test.each(rows.map(([what = '', , tests = '']) => [what, tests] as const))('%s', (_, tests) => {
    const names = codeSpans(tests);
    const missing = names.filter(name => {
      const path = join(root, 'test', name.includes('/') ? name : join(folder, name));
      return !existsSync(`${path}.test.ts`) && !existsSync(`${path}.etcd.test.ts`);
    });
    expect(names).not.toEqual([]);
    expect(missing).toEqual([]);
  });
});

test('every test file named on the coverage page exists', () => {
  const page = readFileSync(join(root, COVERAGE_PAGE), 'utf8');
  const paths = page.matchAll(/`(?:test\/)?([\w/.-]+\.test\.ts)`/g);
  const files = [...paths].map(([, file = '']) => file);
  expect(files.filter(file => !existsSync(join(root, 'test', file)))).toEqual([]);
});

describe('documents match the code', () => {
  test.each([...generatedPages()])('docs/%s', (name, text) => {
    expect(readFileSync(join(root, 'docs', name), 'utf8')).toBe(text);
  });

  test('every dependency is justified in docs/internals/architecture.md', () => {
    const { dependencies, devDependencies, version } = JSON.parse(
      readFileSync(join(root, 'package.json'), 'utf8'),
    ) as {
      dependencies: Record<string, string>;
      devDependencies: Record<string, string>;
      version: string;
    };
    const page = readFileSync(join(root, 'docs', 'internals', 'architecture.md'), 'utf8');
    for (const name of Object.keys({ ...dependencies, ...devDependencies }))
      expect(page).toContain(`| ${name} |`);
    expect(VERSION).toBe(version);
  });

  test.each(PAGES)('every file and page that %s refers to exists', name => {
    const page = readFileSync(join(root, name), 'utf8');
    for (const [, path] of page.matchAll(/`((?:src|test|bench|scripts|deploy)\/[^`]+\.\w+)`/g))
      expect(existsSync(join(root, path ?? '')), path).toBe(true);
    for (const [, link = '', anchor] of page.matchAll(LINK)) {
      const path = link === '' ? join(root, name) : join(root, dirname(name), link);
      expect(existsSync(path), link).toBe(true);
      if (anchor !== undefined) expect(anchorsOf(path), `${link}#${anchor}`).toContain(anchor);
    }
  });
});

test('every page and section that a message, comment or deployment file cites exists', () => {
  const citations = ['src', 'deploy']
    .flatMap(folder => readdirSync(join(root, folder), { recursive: true, withFileTypes: true }))
    .filter(entry => entry.isFile())
    .flatMap(file => [
      ...readFileSync(join(file.parentPath, file.name), 'utf8').matchAll(CITATION),
    ]);
  const broken = citations.filter(citation => !resolves(citation));
  expect(citations).not.toEqual([]);
  expect(broken.map(([text]) => text)).toEqual([]);
});

test('every runbook that a released alert rule cites exists', () => {
  const list = readFileSync(join(root, 'testdata/released-links.txt'), 'utf8');
  const working = [...list.matchAll(CITATION)].filter(resolves).map(([text]) => text);
  expect(working).toEqual(list.trimEnd().split('\n'));
});

/** Matches `docs/PAGE.md`, and captures any `"SECTION" in` before it, the path, and any anchor. */
const CITATION = /(?:"([^"\n]+)" in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g;

function resolves([, section, page = '', anchor]: RegExpMatchArray): boolean {
  const path = join(root, page);
  if (!existsSync(path)) return false;
  if (anchor !== undefined) return anchorsOf(path).includes(anchor);
  return section === undefined || readFileSync(path, 'utf8').includes(`# ${section}\n`);
}

/** Matches a relative Markdown link, and captures its path and anchor. */
const LINK = /\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g;

/** Returns the link anchors of a page's headings. */
function anchorsOf(path: string): string[] {
  const headings = readFileSync(path, 'utf8').matchAll(/^#+ (.*)$|^<a id="(.*)">/gm);
  return [...headings].map(([, title, id = '']) =>
    (title ?? id)
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-'),
  );
}
