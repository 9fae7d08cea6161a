// @module-tag ci

import { expect, test } from 'vitest';
import type { Finding } from '../../src/base/errors/finding.ts';
import { binariesFor } from '../kit/binaries.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';

const programs = await binariesFor('3.5');

/** Runs `preflight`. `states` has the result of each check of the standby. */
async function preflight({ pairArgs, syncer }: ReplicaPair, ...more: string[]) {
  const given = new Set(more.map(arg => arg.split('=', 1)[0]));
  const args = [
    ...pairArgs,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--http-listen=${syncer.httpAddress}`,
    `--data-dir=${syncer.dataDir}`,
    '--log-max-size=64MiB',
    '--json',
  ].filter(arg => !given.has(arg.split('=', 1)[0]));
  await using program = new Program(['preflight', ...args, ...more]);
  const code = await program.exited();
  expect(program.stderr).toBe('');
  const { findings } = JSON.parse(program.stdout) as { findings: Finding[] };
  const states = Object.fromEntries(
    findings
      .filter(({ check }) => check.startsWith('standby'))
      .map(({ check, state, code: name }) => [check, name ?? state]),
  );
  return { code, findings, states };
}

test('preflight reports whether a standby is usable', async () => {
  const options = {
    programs,
    sourceFlags: ['--quota-backend-bytes=4294967296', '--max-request-bytes=8388608'],
  };
  await using pair = await ReplicaPair.start(options);
  const all = {
    'standby members': 'ok',
    'standby clocks': 'ok',
    standby: 'ok',
    'standby releases': 'ok',
    'standby quota': 'skipped',
    'standby reaches us': 'ok',
  };
  const fresh = await preflight(pair);
  expect(fresh.states).toEqual(all);
  expect(fresh.code).toBe(0);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  // A member opens its client port only once its attributes are in the log, which may take seconds.
  await pair.untilEqual();
  // The running etcd-syncer holds the virtual members' ports. The members now report their quota:
  // the default, which is half of the source's.
  const running = await preflight(pair);
  expect(running.states).toEqual({
    ...all,
    'standby quota': 'STANDBY_SPACE',
    'standby reaches us': 'skipped',
  });
  expect(running.findings.find(({ code }) => code === 'LIMITS_DIFFER')?.text).toBe(
    '1.5 MiB at the standby, 8.0 MiB at the primary',
  );
  const wrong = await preflight(pair, `--standby-peers=${pair.source.members[0]?.peerUrl}`);
  expect(wrong.states).toMatchObject({ standby: 'STANDBY_MEMBERS' });
  expect(wrong.code).toBe(3);
  await pair.members[0]?.stop();
  const unreachable = await preflight(pair);
  expect(unreachable.states).toMatchObject({ standby: 'STANDBY_UNREACHABLE' });
});
