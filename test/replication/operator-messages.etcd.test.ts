// @module-tag nightly
// @module-tag further-case

import { readFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import type { EtcdMember } from '../kit/cluster.ts';
import { until } from '../kit/until.ts';
import { REHEARSE, run, startPair } from './rehearsal-kit.ts';

const FAIL_OVER = ['promote', '--accept-loss'];

describe.each(['--mode=mirror', '--mode=replica'])('with %s', mode => {
  test.for<{ flags: string[]; signal: 'SIGSTOP' | 'SIGKILL' }>([
    mode === '--mode=replica'
      ? { flags: [], signal: 'SIGSTOP' }
      : { flags: ['--standby-only'], signal: 'SIGKILL' },
  ])('a failover with $flags names a member that got $signal', async ({ flags, signal }) => {
    await using pair = await startPair([mode], 1, { size: 3 });
    const { source, standby, syncer, command } = pair;
    await run(source, 'put key v');
    syncer.start();
    await syncer.caughtUp();
    await standby.ready();
    await Promise.all(source.members.map(member => member.stop('SIGKILL')));
    if (flags.length > 0) await syncer.kill();
    const lost = standby.members[2] as EtcdMember;
    if (signal === 'SIGSTOP') lost.signal(signal);
    else await lost.stop(signal);
    const output = await command([...FAIL_OVER, ...flags]);
    const [, name, urls] = /^Promoted, but member (\S+) .* only (\S+)\.$/m.exec(output) ?? [];
    expect([lost.name, lost.clientUrl], output).toContain(name);
    expect(urls?.split(',').sort()).toEqual(standby.endpoints.slice(0, 2).sort());
  });

  if (mode === '--mode=mirror')
    test("a failover says where a rehearsal's writes are, and an interrupted failback that it continues", async () => {
      await using pair = await startPair([mode, '--after-promote']);
      const { source, standby, syncer, command } = pair;
      await run(source, 'put key v');
      syncer.start();
      await syncer.caughtUp();
      expect(await command(REHEARSE)).toContain('checking that the standby is ready');
      await run(standby, 'put tested v');
      const output = await command(FAIL_OVER);
      const [, file = output] = /warning: .* saving 1 change in (\S+)/.exec(output) ?? [];
      expect(await readFile(file, 'utf8')).toContain('tested');

      const failback = pair.start(['failback', '--yes']);
      await until(
        () => /data is in|see --abort\.\n./.test(failback.stderr),
        'the failback to begin',
      );
      expect(await failback.kill('SIGINT')).toBe(3);
      expect(failback.stderr).toContain('INTERRUPTED: the failback continues in the service');
      await syncer.until(({ phase }) => phase === 'replicating');
    });
});
