// @module-tag nightly
// @module-tag variant

import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { reportOf } from '../kit/promote-pair.ts';
import { until } from '../kit/until.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');

// SIGTERM removes the admin socket, and SIGKILL leaves one that refuses connections.
test.concurrent.each(['SIGTERM', 'SIGKILL'] as const)(
  'promotes from the data directory if etcd-syncer exits on %s just before the request',
  async signal => {
    await using pair = await Pair.start({ source: release, destination: release });
    const { source, destination, syncer } = pair;
    await source.etcdctl(['put', 'key', 'replicated']);
    syncer.start();
    await syncer.caughtUp();
    await source.members[0]?.stop('SIGKILL');

    // The command identifies the destination after it has found the process, and before it asks it
    // to promote.
    await using link = await FaultLink.start(destination.endpoints[0], { records: true });
    link.set({ holds: 'answers' });
    await using promote = new Program([
      'promote',
      '--accept-loss',
      '--json',
      `--source-endpoints=${source.endpoints}`,
      `--dest-endpoints=${link.url}`,
      `--data-dir=${syncer.dataDir}`,
      `--listen-peer-urls=${syncer.peerUrl}`,
      `--http-listen=${syncer.httpAddress}`,
    ]);
    await until(() => link.recorded.length > 0, 'the command to contact the destination');
    process.kill(promote.pid, 'SIGSTOP');
    await syncer.kill(signal);
    link.set({});
    process.kill(promote.pid, 'SIGCONT');

    expect(await promote.exited(), promote.stderr).toBe(0);
    expect(reportOf(promote, 0).step).toBe('done');
    expect(await destination.etcdctl(['get', 'key'])).toContain('replicated');
  },
);
