import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ALL_FORMS, STATE_TABLES } from '../../scripts/state-reference.ts';
import { alternativesTo, refusalIn } from '../../src/base/errors/state-table.ts';
import type { RehearsalCheckpoint } from '../../src/checkpoint/types.ts';
import { COMMANDS } from '../../src/cli/commands.ts';
import { localRehearsal } from '../../src/mirror/rehearsal/local-record.ts';
import { STATES } from '../../src/replica/core/state-table.ts';
import { printRecord } from '../../src/replica/records/switchover-record.ts';
import { changed } from '../../src/replica/records/undo-record.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { checkpointWith } from '../checkpoint/build.ts';

const OPEN: RehearsalCheckpoint = {
  ...checkpointWith(),
  stage: {
    kind: 'rehearsing',
    atMs: 5,
    openMs: 6,
    isComplete: false,
    highestRevision: 9,
    bumpTo: undefined,
    leaseGrace: 0,
    areLeasesSettled: false,
  },
};
const ADD_COMMANDS = await Promise.all(Object.values(COMMANDS).map(({ load }) => load()));

function parse(args: readonly string[], preAction = (): void => undefined): Promise<Command> {
  const program = new Command().exitOverride().hook('preAction', preAction);
  for (const add of ADD_COMMANDS) add(program);
  return program.parseAsync(args, { from: 'user' });
}

test.each(ALL_FORMS)('`%s` parses', async form => {
  const subject = ['auth settle', 'promote --confirm-primary'].includes(form) ? ['abe'] : [];
  const parsing = parse([...form.split(' '), ...subject], () => {
    throw new Error('parsed');
  });
  await expect(parsing).rejects.toThrow('parsed');
});

describe.each(Object.entries(STATE_TABLES))('%s', (_, rows) => {
  test.each(Object.entries(rows))('%s allows each command that it suggests', (_, row) => {
    for (const form of ALL_FORMS) {
      const cell = row[form];
      if (typeof cell !== 'object') continue;
      // A command in the text would escape this test.
      expect(cell.reason ?? row.reason).not.toContain('`');
      for (const other of alternativesTo(cell, row))
        expect(row[other], `${other} instead of ${form}`).toBeTypeOf('string');
    }
  });
});

test('no state refuses `leave` or `reset --force`, since its standby may be lost for good', () => {
  for (const row of Object.values(STATE_TABLES).flatMap(rows => Object.values(rows)))
    expect(refusalIn(row, 'leave') ?? refusalIn(row, 'reset')).toBeUndefined();
});

test('a refusal says what each suggested command does', () => {
  expect(refusalIn(STATES['switching: claiming'], 'promote')).toMatchObject({
    code: 'SWITCHOVER_UNDER_WAY',
    message: expect.stringContaining('`etcd-syncer switchover --force` finishes it if the primary'),
  });
});

test('a refusal suggests `rehearse --end` only where it knows of a rehearsal', () => {
  expect(refusalIn(STATES.rehearsing, 'promote')?.message).toContain('rehearse --end` ends it');
  expect(refusalIn(STATES['undoing: saving'], 'promote')?.message).toContain('promote --undo`');
});

test("`reset` empties a replica's data directory during a rehearsal only with --force", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-states-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const clusters = { source: 1n, standby: 2n, learner: 3n, members: [4n] };
  const promotion = { ...clusters, term: 5, virtualUrls: [], openRevision: 9 };
  const undo = changed(undefined, { rehearsal: { startedMs: 1 }, promotion });
  writeFileSync(join(dir, 'switchover.json'), printRecord({ count: 0, undo }));
  writeFileSync(join(dir, 'standby.json'), '');
  await expectOnlyForcedReset(dir);
});

test.for(['intact', 'damaged'])("`reset` needs --force for a mirror's %s rehearsal", async kind => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-states-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const dataDir = new DataDir(dir);
  writeFileSync(dataDir.identity.path, '');
  await localRehearsal(dataDir).write({
    standbyId: 2n,
    checkpoint: OPEN,
    record: { started_ms: 5 },
  });
  if (kind === 'damaged') writeFileSync(dataDir.mirrorRehearsal, '{');
  await expectOnlyForcedReset(dir, kind === 'damaged' ? 'DATA_DIR' : undefined);
});

async function expectOnlyForcedReset(dir: string, code = 'PROMOTE_UNDER_WAY'): Promise<void> {
  const reset = (...flags: string[]) => parse(['reset', '--yes', ...flags, `--data-dir=${dir}`]);
  const before = readdirSync(dir);
  await expect(reset()).rejects.toMatchObject({ code });
  expect(readdirSync(dir)).toEqual(before);
  await reset('--force');
  expect(readdirSync(dir)).toEqual([]);
}
