import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

/** Node.js arguments that evaluate TypeScript in a child process. */
const EVALUATE = ['--import=tsx', '--input-type=module', '--eval'];
const LOGGER = fileURLToPath(new URL('../../src/base/logger.ts', import.meta.url));

test('keeps running when the disk for the log is full', () => {
  const script = `
    import { createLogger } from ${JSON.stringify(LOGGER)};
    const logger = createLogger({ level: 'info', format: 'json' });
    for (let line = 0; line < 20_000; line += 1) logger.info({ line }, 'x'.repeat(200));
    process.stderr.write('went on');
  `;
  const { stderr, status } = spawnSync(process.execPath, [...EVALUATE, script], {
    stdio: ['ignore', openSync('/dev/full', 'w'), 'pipe'],
    encoding: 'utf8',
  });
  expect([stderr, status]).toEqual(['went on', 0]);
});

test('is not blocked by a stalled reader, and delivers the buffered lines when it resumes', async () => {
  const script = `
    import { createLogger } from ${JSON.stringify(LOGGER)};
    const logger = createLogger({ level: 'info', format: 'json' });
    for (let line = 0; line < 2_000; line += 1) logger.info({ line }, 'x'.repeat(200));
    process.stderr.write('went on');
    process.stdin.once('data', () => process.exit(3));
  `;
  const child = spawn(process.execPath, [...EVALUATE, script], { stdio: 'pipe' });
  const exit = once(child, 'close');
  const [output] = await once(child.stderr, 'data');
  expect(String(output)).toBe('went on');
  let text = '';
  child.stdout.on('data', chunk => {
    text += chunk;
  });
  child.stdin.write('end');
  expect(await exit).toEqual([3, null]);
  const lines = text.trimEnd().split('\n');
  expect(lines.map(line => JSON.parse(line).line)).toEqual(
    Array.from({ length: 2_000 }, (_, i) => i),
  );
});

test('logs warnings from Node.js and gRPC as ordinary log lines', () => {
  const script = `
    import { log } from '@grpc/grpc-js/build/src/logging.js';
    import { createLogger } from ${JSON.stringify(LOGGER)};
    import { captureRuntimeWarnings } from ${JSON.stringify(LOGGER.replace('logger.ts', 'console-capture.ts'))};
    import { captureGrpcLog } from ${JSON.stringify(LOGGER.replace('base/logger.ts', 'etcd/client/grpc-log.ts'))};
    const logger = createLogger({ level: 'info', format: 'json' });
    captureRuntimeWarnings(logger);
    captureGrpcLog(logger);
    process.emitWarning('too many listeners');
    log(2, 'too many pings');
  `;
  const { stdout, stderr } = spawnSync(process.execPath, [...EVALUATE, script], {
    encoding: 'utf8',
    cwd: fileURLToPath(new URL('../..', import.meta.url)),
  });
  expect(stderr).toBe('');
  const output = stdout
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line).msg);
  expect(output.sort()).toEqual(['too many listeners', 'too many pings']);
});
