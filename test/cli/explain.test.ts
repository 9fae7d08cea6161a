import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { expect, test } from 'vitest';
import { readDeploySurface } from '../../scripts/surface.ts';
import { explain as explainLines } from '../../src/cli/explain.ts';
import { MAIN } from '../kit/main-file.ts';
import { printed } from '../kit/printed.ts';
import { runCommand as outputOf } from '../kit/run-command.ts';

const explain = (name: string): string => printed(explainLines(name));

test.each(['LOG_FULL', 'log-full'])('explains %s as an error code', name => {
  expect(explain(name)).toMatch(/^LOG_FULL\n.*What to do:/s);
});

test.each([
  ['SEAT_MISSING', 'raft, replica, archive'],
  ['ZOOKEEPER_LEFT', 'zookeeper'],
  ['DATA_DIR', 'all'],
])('%s applies to: %s', (code, configurations) => {
  expect(explain(code)).toContain(`\nApplies to: ${configurations}\n`);
});

test('states the effect of a code that depends on the command', () => {
  expect(explain('TLS_FILES')).toMatch(
    /\nEffect: .* continues .*\nException: at startup, the command exits with code 3\./,
  );
});

test('labels every remedy if they differ between configurations', () => {
  expect(explain('SOURCE_UNAUTHORISED')).toMatch(
    /What to do:\n {2}- In mirror mode with --source=raft: .*\n {2}- With --mode=replica, or in /,
  );
});

test('the program cites the manual by a path that works from any directory', async () => {
  const output = await outputOf(process.execPath, [MAIN, 'explain', 'LOG_FORMAT']);
  const [path = ''] = /\S*troubleshooting\.md/.exec(output) ?? [];
  expect([isAbsolute(path), existsSync(path)]).toEqual([true, true]);
});

test('every alert is explained by its own runbook', () => {
  const { alerts } = readDeploySurface(join(import.meta.dirname, '../..'));
  expect(alerts).toContain('EtcdSyncerDown');
  for (const alert of alerts) {
    expect(explain(alert)).toMatch(new RegExp(`^${alert} \\(alert\\)\n\n\\S`));
    expect(explain(alert)).not.toMatch(/\n## |\]\(/);
  }
  expect(explain('EtcdSyncerDown')).toMatch(/long outage \(docs\/2-set-up\/sizing\.md\)/);
});

test.each([
  ['SEAT_MISING', 'did you mean SEAT_MISSING?'],
  ['EtcdSyncerLaging', 'did you mean EtcdSyncerLagging?'],
  ['lagging', 'EtcdSyncerLagging'],
  ['toString', 'lists all codes'],
  ['', 'lists all codes'],
])('the error for the unknown name %j contains: %s', (name, advice) => {
  expect(() => explain(name)).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
  expect(() => explain(name)).toThrow(advice);
});
