// Records the archive that test/upgrade/archive.etcd.test.ts restores. Each format is recorded once, and kept.
// Usage: `npm run build && npx tsx scripts/record-archive-sample.ts testdata/archive/format-N.tar.gz`
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { required } from '../src/base/util/required.ts';
import { asJson, Ledger } from '../test/archive/ledger.ts';
import { TestArchive, untilArchived } from '../test/kit/archive.ts';
import { binariesFor } from '../test/kit/binaries.ts';
import { EtcdCluster } from '../test/kit/cluster.ts';
import { runCommand } from '../test/kit/run-command.ts';
import { Syncer } from '../test/kit/syncer.ts';

/** With a slice each second, the first is long enough for a joined slice. */
const TIMELINES = [
  { flag: '--join', seconds: 36 },
  { flag: '--source=watch', seconds: 4 },
];
/** A watch polls for leases without keys. */
const SETTLE_MS = 4_000;

const out = resolve(required(process.argv[2], 'the file to write'));
using archive = await TestArchive.create();
await using primary = await EtcdCluster.start({ programs: await binariesFor('3.6') });
const client = new Etcd3({ hosts: primary.endpoints });
await client.user('root').create('root');
const ledger = new Ledger(client, 1);
const moments = [];
for (const { flag, seconds } of TIMELINES) {
  const flags = [flag, `--source-endpoints=${primary.endpoints}`, '--archive-interval=1s'];
  await using syncer = await Syncer.create([...flags, ...archive.writerFlags]);
  syncer.start();
  await untilArchived(syncer);
  for (let second = 0; second < seconds; second += 1)
    await Promise.all([ledger.write(5), sleep(1_000)]);
  await sleep(SETTLE_MS);
  moments.push({ time: new Date().toISOString(), state: asJson(ledger.state) });
  await sleep(1_000);
  await ledger.put();
  await untilArchived(syncer);
}
client.close();
writeFileSync(join(archive.dir, 'moments.json'), JSON.stringify(moments));
const files = ['store', 'key.txt', 'moments.json'];
await runCommand('tar', ['--numeric-owner', '-czf', out, '-C', archive.dir, ...files]);
