import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ERROR_CODES, isOfSource } from '../../src/base/errors/error-codes.ts';
import { isFatal } from '../../src/sources/raft/ha/feed-client.ts';

const src = join(import.meta.dirname, '../../src');

test('no decision hangs on how a code is spelled', () => {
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

test('trouble of the source has many names', () => {
  // What the source does to a seat after a promotion ends nothing.
  for (const code of ['SOURCE_UNREACHABLE', 'SEAT_REMOVED', 'PEER_REMOVED', 'LOG_LOST'] as const)
    expect([code, isOfSource(code)]).toEqual([code, true]);
  for (const code of ['LOG_DAMAGED', 'DEST_FENCED', 'TLS_EXPIRED'] as const)
    expect([code, isOfSource(code)]).toEqual([code, false]);
});

test('a standby ends when its own log or state fails, and when nobody could apply an entry', () => {
  const fatal = ['LOG_WRITE', 'STATE_DAMAGED', 'DATA_DIR', 'POISON_TXN', 'INTERNAL'] as const;
  for (const code of fatal) expect([code, isFatal(code)]).toEqual([code, true]);
  // The writer may say them of itself: another one may write soon.
  const passing = ['SOURCE_UNREACHABLE', 'SOURCE_UNHEARD', 'LOG_FULL', 'LOG_LOST'] as const;
  for (const code of passing) expect([code, isFatal(code)]).toEqual([code, false]);
});

test('a wrong command line or file has an exit code of its own', () => {
  const usage = Object.entries(ERROR_CODES).filter(([, { isUsage }]) => isUsage === true);
  expect(usage.map(([code]) => code)).toEqual(['CONFIG_INVALID', 'CONFIG_FILE']);
});
