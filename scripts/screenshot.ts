// Writes docs/images/status-page.png: the status page of a real pair under a varying load.
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { binariesFor } from '../test/kit/binaries.ts';
import { Browser, findChromium } from '../test/kit/browser.ts';
import { EtcdCluster } from '../test/kit/cluster.ts';
import { Load } from '../test/kit/load.ts';
import { freePortRange } from '../test/kit/ports.ts';
import { Syncer } from '../test/kit/syncer.ts';

const IMAGE = new URL('../docs/images/status-page.png', import.meta.url);
/** The load's pause between requests in each period, so that the charts have something to show. */
const PAUSES_MS = [80, 30, 50];
const PERIOD_MS = 90_000;

const chromium = findChromium();
if (chromium === undefined) throw new Error('Chromium is not installed: set CHROMIUM_BIN');

async function takeScreenshot(program: string): Promise<Buffer> {
  const programs = await binariesFor('3.6');
  await using east = await EtcdCluster.start({ programs, size: 3, namePrefix: 'east-' });
  await using west = await EtcdCluster.start({ programs, size: 3, namePrefix: 'west-' });
  await east.etcdctl(['put', 'first', '1']);
  await using syncer = await Syncer.create([
    '--mode=replica',
    '--join',
    `--source-endpoints=${east.endpoints}`,
    `--dest-endpoints=${west.endpoints}`,
  ]);
  await using browser = await Browser.start(program);
  syncer.start([`--listen-peer-urls=http://127.0.0.1:${await freePortRange(13)}`]);
  await syncer.caughtUp();
  await browser.size(1240, 955, 'light');
  await browser.open(`http://${syncer.httpAddress}/`);
  let image: Buffer = Buffer.alloc(0);
  for (const [seed, pauseMs] of PAUSES_MS.entries()) {
    await using _load = new Load({ endpoints: east.endpoints, seed, pauseMs, workers: 2 });
    await sleep(PERIOD_MS);
    image = await browser.screenshot();
  }
  return image;
}

writeFileSync(IMAGE, await takeScreenshot(chromium));
