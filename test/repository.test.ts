import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { generatedPages } from '../scripts/generate-docs.ts';
import { ERROR_CODES } from '../src/base/errors/error-codes.ts';
import { VERSION } from '../src/base/version.ts';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const PAGES = [
  'README.md',
  'test/README.md',
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.md'))
    .map(name => join('docs', name)),
];
describe('deliberate faults', () => {
  const tables = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('mutations.json'))
    .map(name => [name] as const);

  test.each(tables)('%s: each fault matches its source file exactly once', name => {
    const faults = JSON.parse(readFileSync(join(root, 'test', name), 'utf8')) as {
      readonly what: string;
      readonly file: string;
      readonly search: string;
    }[];
    const misplaced = faults.filter(
      ({ file, search }) => readFileSync(join(root, file), 'utf8').split(search).length !== 2,
    );
    expect(misplaced.map(({ what }) => what)).toEqual([]);
  });
});

/** Parses the table of traps in test/README.md into each trap's number and the tests it names. */
function traps(): { readonly trap: number; readonly tests: readonly string[] }[] {
  const page = readFileSync(join(root, 'test', 'README.md'), 'utf8');
  const [list = ''] = page.split("## Traps in etcd's apply").slice(1).join('').split('\n## ');
  return [...list.matchAll(/^\| (\d+)a? [^|]*\| ([^|]*) \|$/gm)].map(([, trap, tests = '']) => ({
    trap: Number(trap),
    tests: tests.split(/; (?=`|\S)/),
  }));
}

/** Whether the file has a test with this title. `...` in the title matches any text. */
function hasTitle(file: string, title: string): boolean {
  const parts = title.split('...').map(part => part.trim());
  return readFileSync(join(root, 'test', file), 'utf8')
    .split('\n')
    .filter(line => /^\s*(?:test\b|['"`])/.test(line))
    .some(line => {
      let at = 0;
      return parts.every(part => {
        const found = line.indexOf(part, at);
        at = found + part.length;
        return found >= 0;
      });
    });
}

describe("traps in etcd's apply", () => {
  test('every trap has a row', () => {
    const numbers = new Set(traps().map(({ trap }) => trap));
    expect([...numbers]).toEqual(Array.from({ length: 28 }, (_, i) => i + 1));
  });

  test.each(traps().flatMap(({ trap, tests }) => tests.map(named => [trap, named] as const)))(
    '%i: %s',
    (_, named) => {
      const [, file = 'apply/traps.test.ts', title = ''] =
        /^(?:`([^`]+)`: )?(.+?)(?: \([^)]*\))?$/.exec(named) ?? [];
      expect(hasTitle(file, title)).toBe(true);
    },
  );
});

/**
 * Parses the table of failures in test/README.md into each error code and the test files that cover
 * it.
 */
function failures(): (readonly [code: string, files: readonly string[]])[] {
  const page = readFileSync(join(root, 'test', 'README.md'), 'utf8');
  const [list = ''] = page.split('## What fails, its code').slice(1).join('').split('\n## ');
  const rows = [...list.matchAll(/^\| [^|]* \| ([^|]*) \| [^|]* \| ([^|]*) \|$/gm)];
  return rows.flatMap(([, codes = '', tests = '']) => {
    let before = '';
    const files = [...tests.matchAll(/`([^`]+)`/g)].map(match => match[1] ?? '');
    return [...codes.matchAll(/`([A-Z_]+)`/g)].map(([, code = '']) => {
      before = code.startsWith('_') ? fullCode(before, code) : code;
      return [before, files] as const;
    });
  });
}

/** Expands an abbreviated code: `_B` after `X_A` is `X_B`, and after `X_Y_A` it may be `X_Y_B`. */
function fullCode(previous: string, suffix: string): string {
  const words = previous.split('_');
  const known = words.map((_, i) => words.slice(0, i).join('_') + suffix);
  return known.find(code => code in ERROR_CODES) ?? `${previous}...${suffix}`;
}

describe('the table of failures', () => {
  test.each(failures())('%s is covered by %j', (code, files) => {
    expect(ERROR_CODES).toHaveProperty(code);
    const texts = files.flatMap(name => {
      const full = name.endsWith('.ts') ? [name] : [`${name}.etcd.test.ts`, `${name}.test.ts`];
      return full
        .flatMap(file => [file, join('replication', file)])
        .map(file => join(root, 'test', file))
        .filter(path => existsSync(path))
        .map(path => readFileSync(path, 'utf8'));
    });
    expect(texts.some(text => text.includes(code))).toBe(true);
  });
});

describe('ways to kill the source', () => {
  const page = readFileSync(join(root, 'test', 'README.md'), 'utf8');
  const [table = ''] = page.split('## Ways to kill the source').slice(1).join('').split('\n## ');
  const rows = [...table.matchAll(/^\| ([^|]*) \| [^|]* \| ([^|]*`[^|]*) \|$/gm)];
  const named = rows.flatMap(([, what = '', tests = '']) =>
    [...tests.matchAll(/`([a-z][\w/-]*\w)`/g)].map(([, name = '']) => [what, name] as const),
  );

  test('the table is not empty', () => expect(rows.length).toBeGreaterThan(10));

  test.each(named)('%s: %s exists', (_, name) => {
    const path = name.includes('/') ? name : `transport/${name}`;
    const found = ['.etcd.test.ts', '.test.ts'].filter(end =>
      existsSync(join(root, 'test', path + end)),
    );
    expect(found.length).toBeGreaterThan(0);
  });
});

describe('documents match the code', () => {
  test.each([...generatedPages()])('docs/%s', (name, text) => {
    expect(readFileSync(join(root, 'docs', name), 'utf8')).toBe(text);
  });

  test('every dependency is justified in docs/internals/dependencies.md', () => {
    const { dependencies, devDependencies, version } = JSON.parse(
      readFileSync(join(root, 'package.json'), 'utf8'),
    ) as {
      dependencies: Record<string, string>;
      devDependencies: Record<string, string>;
      version: string;
    };
    const page = readFileSync(join(root, 'docs', 'internals', 'dependencies.md'), 'utf8');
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

/** Matches a relative Markdown link, and captures its path and anchor. */
const LINK = /\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g;

/** Returns the link anchors of a page's headings. */
function anchorsOf(path: string): string[] {
  const headings = readFileSync(path, 'utf8').matchAll(/^#+ (.*)$/gm);
  return [...headings].map(([, title = '']) =>
    title
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-'),
  );
}
