import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ERROR_CODES, isAboutSource } from '../../src/base/errors/error-codes.ts';
import { toSyncerError } from '../../src/base/errors/errors.ts';
import type { Configuration } from '../../src/base/model/configuration.ts';
import { isFatal } from '../../src/learner/ha/passive-errors.ts';

const src = join(import.meta.dirname, '../../src');

test('no source file classifies error codes by their spelling', () => {
  const files = readdirSync(src, { recursive: true, encoding: 'utf8' });
  const bySpelling = files
    .filter(name => name.endsWith('.ts') && !name.includes('generated'))
    .filter(name =>
      /(?:starts|ends)With\('[A-Z_]*_[A-Z_]*'\)|\/\^?\(?[A-Z]{3,}[A-Z|)]*_.*\.test\(/.test(
        readFileSync(join(src, name), 'utf8'),
      ),
    );
  expect(bySpelling).toEqual([]);
});

test('codes are classified as source errors whatever their prefix', () => {
  // After a promotion, whatever the source does to the learner must not stop the process.
  for (const code of ['SOURCE_UNREACHABLE', 'SEAT_REMOVED', 'PEER_REMOVED', 'LOG_LOST'] as const)
    expect([code, isAboutSource(code)]).toEqual([code, true]);
  for (const code of ['LOG_DAMAGED', 'DEST_FENCED', 'TLS_EXPIRED'] as const)
    expect([code, isAboutSource(code)]).toEqual([code, false]);
});

test('a passive instance exits if its own log or state fails, or if an entry cannot be applied', () => {
  const fatal = ['LOG_WRITE', 'STATE_DAMAGED', 'DATA_DIR', 'POISON_TXN', 'INTERNAL'] as const;
  for (const code of fatal) expect([code, isFatal(code)]).toEqual([code, true]);
  // The active instance may report these about itself, and another instance may soon take over.
  const transient = ['SOURCE_UNREACHABLE', 'SOURCE_UNHEARD', 'LOG_FULL', 'LOG_LOST'] as const;
  for (const code of transient) expect([code, isFatal(code)]).toEqual([code, false]);
});

test('only an invalid command line or config file counts as a usage error', () => {
  const usage = Object.entries(ERROR_CODES).filter(([, { isUsage }]) => isUsage === true);
  expect(usage.map(([code]) => code)).toEqual(['CONFIG_INVALID', 'CONFIG_FILE']);
});

/** Returns the codes that a folder of src/ mentions, except in comparisons. */
function codesRaisedIn(folder: string): string[] {
  const text = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.ts') && path.startsWith(folder))
    .map(path => readFileSync(join(src, path), 'utf8').replaceAll(/[=!]== '\w+'/g, ''))
    .join('');
  return Object.keys(ERROR_CODES).filter(code => text.includes(`'${code}'`));
}

test.each<[string, Configuration]>([
  ['mirror/sources/raft/', 'raft'],
  ['mirror/sources/watch/', 'watch'],
  ['mirror/sources/zookeeper/', 'zookeeper'],
  ['replica/', 'replica'],
])('the codes raised in src/%s apply to the configuration %s', (folder, configuration) => {
  const raised = codesRaisedIn(folder);
  expect(raised).not.toEqual([]);
  const undeclared = Object.entries(ERROR_CODES).filter(
    ([code, { appliesTo }]) => raised.includes(code) && !appliesTo.includes(configuration),
  );
  expect(undeclared.map(([code]) => code)).toEqual([]);
});

test('advice for a configuration is given only where the code applies', () => {
  for (const [code, { appliesTo, actionIn = {} }] of Object.entries(ERROR_CODES)) {
    expect(appliesTo, code).toEqual(expect.arrayContaining(Object.keys(actionIn)));
  }
});

test.for([
  ['EIO', 'DATA_DIR'],
  ['ENOSPC', 'DATA_DIR'],
  ['ECONNRESET', 'INTERNAL'],
])('an %s that no caller has explained is reported as %s', ([code, expected]) => {
  expect(toSyncerError(Object.assign(new Error(), { code })).code).toBe(expected);
});
