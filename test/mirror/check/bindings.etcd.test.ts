// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { atNight } from '../../kit/nightly.ts';
import { Pair } from '../../kit/pair.ts';
import { checkPair } from './run-check.ts';

const all = await availableReleases();
const newest = all.at(-1);
if (newest === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const current = all.find(({ version }) => version === '3.5.30') ?? newest;
/** Uses each release once as the source and once as the destination. */
const rotation = all.map((source, i) => ({
  source,
  destination: all[(i + 1) % all.length] ?? source,
}));
const pairs = [
  { source: current, destination: newest },
  ...(atNight('other-release', [{ source: newest, destination: newest }, ...rotation]) ?? []),
];

test.each(pairs)(
  'compares lease bindings even when values are skipped: source $source.version, destination $destination.version',
  async releases => {
    await using pair = await Pair.start(releases);
    pair.syncer.start();
    const { source, destination } = pair;
    const granted = await source.etcdctl(['lease', 'grant', '3600']);
    // etcdctl prints the ID with leading zeros.
    const [, lease = ''] = /^lease 0*([0-9a-f]+) /.exec(granted) ?? [];
    for (const key of ['bound/1', 'bound/2']) {
      await source.etcdctl(['put', key, 'value', `--lease=${lease}`]);
    }
    await source.etcdctl(['put', 'free', 'value']);
    await pair.syncer.caughtUp();
    expect(await pair.settledDifferences()).toEqual([]);
    const modes = [[], ['--sample=50'], ['--keys-only']];
    for (const mode of modes) {
      const { code, report, stderr } = await checkPair(pair, mode);
      expect([code, report.first], `${mode} ${stderr}`).toEqual([0, []]);
    }

    await destination.etcdctl(['put', 'bound/1', 'value']);
    await destination.etcdctl(['put', 'free', 'value', `--lease=${lease}`]);
    for (const mode of modes) {
      const { report } = await checkPair(pair, mode);
      expect(report.first, String(mode)).toEqual([
        { kind: 'binding', subject: 'bound/1', source: `lease ${lease}`, destination: 'no lease' },
        { kind: 'binding', subject: 'free', source: 'no lease', destination: `lease ${lease}` },
      ]);
    }
    // Without a token, only the admin socket in the data directory accepts a repair.
    const dataDir = `--data-dir=${pair.syncer.dataDir}`;
    const repaired = await checkPair(pair, ['--keys-only', '--repair', '--yes', dataDir]);
    expect([repaired.code, repaired.report.differences], repaired.stderr).toEqual([0, 0]);
    expect(repaired.report.repair).toMatchObject({ found: 2, done: { puts: 2 } });
  },
  120_000,
);
