// @module-tag nightly
// @module-tag drill

import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { Load } from '../kit/load.ts';
import { MAIN } from '../kit/main-file.ts';
import { freePortRange } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { type RecordedState, recordingFile } from './status/recorded-states.ts';

/* With REWRITE=1, this also records each state for the tests that need no servers. */

const programs = await binariesFor('3.6');
const [EAST, WEST] = ['east-0, east-1, east-2', 'west-0, west-1, west-2'];

/** Copies the first command in a text into a shell. */
async function paste(text: string): Promise<void> {
  const [, command = ''] = text.split('`');
  const script = `etcd-syncer() { "$NODE" "$MAIN" "$@"; }\n${command}`;
  const env = { ...process.env, NODE: process.execPath, MAIN };
  await promisify(execFile)('bash', ['-c', script], { env });
}

function hasLeader({ overview }: Status): boolean {
  return overview?.destination.members.some(({ role }) => role === 'leader') === true;
}

test.each(['mirror', 'replica'] as const)(
  'in %s mode, the answers are true from a healthy pair to a failback',
  async mode => {
    await using east = await EtcdCluster.start({ programs, size: 3, namePrefix: 'east-' });
    await using west = await EtcdCluster.start({ programs, size: 3, namePrefix: 'west-' });
    await east.etcdctl(['put', 'first', '1']);
    const toWest = await Promise.all(west.endpoints.map(url => FaultLink.start(url)));
    for (const link of toWest) onTestFinished(() => link[Symbol.asyncDispose]());
    const pairArgs = [
      `--mode=${mode}`,
      '--join',
      // The load has Kubernetes' keys, whose revisions a mirror would warn about.
      ...(mode === 'mirror' ? ['--exclude-prefix=/registry/'] : []),
      `--source-endpoints=${east.endpoints}`,
      `--dest-endpoints=${mode === 'mirror' ? toWest.map(({ url }) => url) : west.endpoints}`,
      `--listen-peer-urls=http://127.0.0.1:${await freePortRange(13)}`,
    ];
    await using syncer = await Syncer.create([]);
    const run = async (...args: string[]) => {
      const usesClusters = mode === 'mirror' && (args[0] === 'failback' || args[1] === '--end');
      const own = usesClusters ? pairArgs.filter(arg => /endpoints=|urls=|prefix=/.test(arg)) : [];
      await using program = new Program([
        ...args,
        ...own,
        `--data-dir=${syncer.dataDir}`,
        `--http-listen=${syncer.httpAddress}`,
      ]);
      return { code: await program.exited(), output: program.stdout + program.stderr };
    };
    const succeed = async (...args: string[]): Promise<string> => {
      const { code, output } = await run(...args);
      expect(code, output).toBe(0);
      return output;
    };
    const reach = async (state: RecordedState, isReached: (status: Status) => boolean) => {
      let found: Status | undefined;
      await syncer.until(status => {
        found = status;
        return isReached(status);
      }, 120_000);
      if (process.env.REWRITE === '1') {
        const history = JSON.parse(await syncer.get('/v1/history'));
        const recording = { now: Date.now(), status: found, history };
        writeFileSync(recordingFile(mode, state), `${JSON.stringify(recording)}\n`);
      }
      return found?.overview;
    };
    const expectDryRun = async (isReady: boolean): Promise<void> => {
      const { code, output } = await run('promote', '--accept-loss', '--dry-run');
      expect(code, output).toBe(isReady ? 0 : 3);
    };
    const isHealthy = ({ verdict, overview }: Status): boolean =>
      verdict?.state === 'good' &&
      overview?.standby_data.state === 'good' &&
      [...overview.source.members, ...overview.destination.members].every(
        ({ role, state }) => state === 'up' && role !== 'voter',
      );
    const slowDownLinks = async (): Promise<Disposable> => {
      for (const link of toWest) link.set({ bytesPerSecond: 4_000 });
      await east.etcdctl(['put', 'large', 'x'.repeat(32_000)]);
      return { [Symbol.dispose]: () => toWest.map(link => link.set({})) };
    };
    // In replica mode, the members dial etcd-syncer, so no link can be put between them. The backlog
    // is long enough to outlast their reconnection.
    const buildBacklog = async (): Promise<undefined> => {
      for (const member of west.members) member.signal('SIGSTOP');
      await using _load = new Load({
        endpoints: east.endpoints,
        seed: 2,
        workers: 1,
        pauseMs: 30,
        valueBytes: 200_000,
      });
      await syncer
        .until(({ lag }) => lag.seconds > 15)
        .finally(() => west.members.map(member => member.signal('SIGCONT')));
    };

    syncer.start(pairArgs);
    await syncer.caughtUp(120_000);
    {
      await using _load = new Load({ endpoints: east.endpoints, seed: 1, workers: 1, pauseMs: 50 });
      await syncer.until(({ throughput }) => throughput.entries_per_second > 0);
      expect(await reach('healthy', isHealthy)).toMatchObject({
        primary: { cluster: 'source', text: EAST },
        failover: { answer: 'yes', state: 'good' },
      });
      await succeed('status', '--exit-code');
      await expectDryRun(true);
      expect((await run('promote', '--dry-run')).code).toBe(3);
      expect(await succeed('status', '--verbose')).not.toMatch(/^promotion |not ready/m);

      {
        using _slow = await (mode === 'mirror' ? slowDownLinks() : buildBacklog());
        const lagging = await reach(
          'lagging',
          ({ lag, destination, failover }) =>
            !destination.blocked &&
            (mode === 'mirror' ? lag.seconds > 5 : failover?.answer === 'yes'),
        );
        expect(lagging).toMatchObject({ primary: { text: EAST }, failover: { answer: 'yes' } });
      }
      await syncer.until(isHealthy);

      await succeed('rehearse', '--yes');
      const rehearsing = await reach(
        'rehearsing',
        status =>
          status.phase === 'rehearsing' &&
          status.verdict?.state === 'warning' &&
          (status.conditions ?? []).every(({ state }) => state === 'met') &&
          hasLeader(status),
      );
      expect(rehearsing).toMatchObject({ primary: { text: EAST }, failover: { answer: 'yes' } });
      await expectDryRun(true);
      expect((await run('status', '--exit-code')).code).toBe(1);
      await succeed('rehearse', '--end', '--yes');
      await syncer.until(isHealthy, 120_000);
    }

    await Promise.all(east.members.map(member => member.stop('SIGKILL')));
    const killedMs = Date.now();
    const down = await reach('source-down', ({ source }) => source.silent_seconds > 15);
    expect(down).toMatchObject({
      primary: { text: EAST, state: 'bad' },
      failover: { answer: 'yes' },
    });
    expect(hasLeader(await syncer.status())).toBe(mode === 'mirror');
    expect(Date.parse(down?.standby_data.as_of ?? '')).toBeLessThan(killedMs);
    expect(JSON.parse(await syncer.get('/v1/history')).points.at(-1).lag_unknown).toBe(true);
    await expectDryRun(true);
    expect((await run('status', '--exit-code')).code).toBe(4);
    const advice = await succeed('status');
    expect(advice).toMatch(/^Primary +DOWN/);

    await syncer.kill('SIGTERM');
    syncer.start(pairArgs);
    const restarted = await reach(
      'restarted',
      status =>
        status.caught_up_at !== undefined &&
        status.uptime_seconds >= 12 &&
        status.overview?.failover.answer === 'yes',
    );
    expect(restarted?.standby_data).toMatchObject({ state: 'unknown' });
    await expectDryRun(true);

    await paste(advice);
    expect(
      await reach('promoted', status => status.old_source !== undefined && hasLeader(status)),
    ).toMatchObject({
      source: { role: 'old primary', name: EAST },
      primary: { cluster: 'destination', text: WEST },
      failover: { answer: 'no' },
    });

    for (const member of east.members) member.start();
    await east.ready();
    await succeed('failback', '--yes');
    expect(await reach('reversed', isHealthy)).toMatchObject({
      primary: { cluster: 'source', text: WEST },
      destination: { role: 'standby', name: EAST },
      failover: { answer: 'yes' },
    });
    await expectDryRun(true);

    await Promise.all(east.members.slice(1).map(member => member.stop('SIGKILL')));
    await reach(
      'standby-down',
      ({ overview, verdict }) => overview?.failover.answer === 'no' && verdict?.state === 'bad',
    );
  },
  600_000,
);
