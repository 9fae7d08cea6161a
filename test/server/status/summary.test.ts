import { execFileSync } from 'node:child_process';
import { stripVTControlCharacters } from 'node:util';
import { describe, expect, test } from 'vitest';
import { ERROR_CODES } from '../../../src/base/errors/error-codes.ts';
import { completeCommands } from '../../../src/config/suggestions.ts';
import type { AssessedStatus } from '../../../src/server/status/status.ts';
import { formatStatus } from '../../../src/server/status/text/status-text.ts';
import { formatSummary } from '../../../src/server/status/text/summary-text.ts';
import { hang, type Terminal, wrap } from '../../../src/server/status/text/text-layout.ts';
import { failedWith, SERVICE_FLAGS, SITUATIONS, secured } from './situations.ts';

/* The default output of `status`. After a change, run this file with --update, and review the diff. */

const complete = (text: string): string => completeCommands(text, SERVICE_FLAGS);

function screenOf(status: AssessedStatus, terminal: Terminal = {}): string {
  return formatSummary(status, { columns: 80, complete, ...terminal });
}

function screenIn(name: string): string {
  return screenOf(SITUATIONS[name]!());
}

function expectToFit(text: string, rows = 23, columns = 80): void {
  const lines = text.split('\n');
  expect(lines.length, text).toBeLessThanOrEqual(rows);
  expect(lines.filter(line => line.length >= columns)).toEqual([]);
}

/** The commands in a text, as a shell would join their lines. */
function commandsIn(text: string): string[] {
  const quoted = text.replaceAll('\\\n', '').split('`');
  return quoted.filter((_, at) => at % 2 === 1).map(command => command.replaceAll(/ +/g, ' '));
}

describe.each(Object.entries(SITUATIONS))('%s', (name, statusOf) => {
  const status = statusOf();
  const screen = screenOf(status);

  test('is as recorded', async () => {
    await expect(`${screen}\n`).toMatchFileSnapshot(`../../../testdata/status/summary/${name}.txt`);
  });

  test('fits one screen, from the answers to the next step', () => {
    expectToFit(screen);
    expectToFit(screenOf(status, { reservedRows: 1 }), 22);
    expectToFit(screenOf(status, { columns: 120 }), 23, 120);
    expectToFit(screenOf(status, { columns: 50 }), 36, 50);
    expect(screen).toMatch(
      /^Primary .*\nStandby's data .*\nCan fail over .*\nWhat to do: (?!Add)/s,
    );
    expect(stripVTControlCharacters(screenOf(status, { isColoured: true }))).toBe(screen);
  });

  test('has only whole commands', () => {
    const whole = commandsIn(formatSummary(status, { complete }));
    expect(whole).toEqual(expect.arrayContaining(commandsIn(screen)));
  });

  test('names every unmet condition that the verdict does not state', () => {
    for (const { name, state, in_verdict } of status.overview!.conditions)
      if (state === 'unmet' && !in_verdict)
        expect(screen).toMatch(new RegExp(`^ {2}(✗ |not met[a-z,\\s]*)${name}`, 'm'));
  });
});

test.each(['mirror', 'replica'] as const)(
  'in %s mode, the advice for an error is whole or left out',
  mode => {
    const leftOut = Object.keys(ERROR_CODES).filter(code => {
      const change = { phase: 'stopped', ...failedWith(code, 'a reason '.repeat(99)) } as const;
      const status = secured(mode, 'healthy', () => change);
      const screen = screenOf(status);
      expectToFit(screen);
      const isLeftOut = screen.includes('What to do: Add --verbose');
      const commands = isLeftOut ? [] : commandsIn(status.verdict?.action ?? '');
      expect(commandsIn(screen)).toEqual(expect.arrayContaining(commands));
      return isLeftOut;
    });
    // It has several etcdctl commands, each with three endpoints and three files.
    expect(leftOut).toEqual(['SEAT_SLOT_TAKEN']);
  },
);

test.each([
  ...['mirror', 'replica', 'watch', 'zookeeper', 'rehearsing', 'ha-passive'].map(
    each => `${each}-source-down`,
  ),
  'mirror-restarted',
  'replica-restarted',
  'ha-none-active',
  'long-names',
])('%s begins with the outage, and ends with the fence and the failover', name => {
  const screen = screenIn(name);
  expect(screen).toMatch(/^Primary +DOWN or unreachable/);
  expect(screen).toMatch(/^Can fail over +Yes/m);
  expect(screen).toMatch(/What to do: .*fence.*`/s);
  expect(commandsIn(screen)).toEqual([
    'etcd-syncer promote --accept-loss --data-dir=/var/lib/etcd-syncer --config=/etc/etcd-syncer/config.yaml',
  ]);
});

test.each(['both-down', 'peer-ports-closed', 'promoted-new-primary-down'])(
  '%s suggests no failover',
  name => expect(screenIn(name)).not.toContain('--accept-loss'),
);

test('only clients that were found get advice', () => {
  expect(screenIn('found-clients')).toContain('Patroni');
  expect(screenIn('found-clients')).not.toMatch(/grpc-proxy|JWT/);
  expect(formatStatus(SITUATIONS['found-clients']!())).toMatch(/grpc-proxy.*JWT.*Patroni/s);
});

test('--verbose is mentioned only if something did not fit', () => {
  expect(screenIn('many-problems')).toContain('Add --verbose');
  expect(screenIn('replica-healthy')).not.toContain('--verbose');
});

test.each([30, 47, 80])('a shell reads a command that was wrapped at %i columns', columns => {
  const args = [`--endpoints=${'https://10.0.0.1:2379,'.repeat(5)}`, `--key=/${'k'.repeat(90)}`];
  const quoted = `/my data/${'d'.repeat(90)}`;
  const text = `Run \`printf %s: ${args.join(' ')} '${quoted}'\`.`;
  const [, command = ''] = hang('  ', 2, wrap(text, 2, { columns }))
    .join('\n')
    .split('`');
  expect(execFileSync('bash', ['-c', command]).toString()).toBe(`${[...args, quoted].join(':')}:`);
});
