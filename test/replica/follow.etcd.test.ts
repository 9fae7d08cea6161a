// @module-tag quick

import { describe, expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';

const releases = (await availableReleases()).filter(({ version }) => !version.startsWith('3.4.'));

describe.concurrent.each(releases)('$version', programs => {
  test('new members are seeded from a snapshot of the source, and then follow it', async () => {
    await using pair = await ReplicaPair.start({ programs });
    await pair.source.etcdctl(['put', 'before', '1']);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.untilEqual();
    await using load = new Load({ endpoints: pair.source.endpoints, seed: 1, pauseMs: PAUSE_MS });
    await until(() => load.done >= 200, 'the load to finish');
    await load.stop();
    await pair.untilEqual();
    // A member closes its streams when it installs the snapshot.
    expect(pair.syncer.output).not.toMatch(/"level":"warn".*closed by the member/);
    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
  });
});
