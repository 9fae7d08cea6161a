// Writes docs/images/status-page.png: the status page of a real pair under a varying load.
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { binariesFor } from '../test/kit/binaries.ts';
import { Browser, findChromium } from '../test/kit/browser.ts';
import { Load } from '../test/kit/load.ts';
import { Pair } from '../test/kit/pair.ts';

const IMAGE = new URL('../docs/images/status-page.png', import.meta.url);
/** The load's pause between requests in each period, so that the charts have something to show. */
const PAUSES_MS = [40, 10, 20];
const PERIOD_MS = 100_000;

const chromium = findChromium();
if (chromium === undefined) throw new Error('Chromium is not installed: set CHROMIUM_BIN');

async function takeScreenshot(program: string): Promise<Buffer> {
  const etcd = await binariesFor('3.6');
  await using pair = await Pair.start({ source: etcd, destination: etcd, sourceSize: 3 });
  await using browser = await Browser.start(program);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await browser.size(1240, 900, 'light');
  await browser.open(`http://${pair.syncer.httpAddress}/`);
  let image: Buffer = Buffer.alloc(0);
  for (const [seed, pauseMs] of PAUSES_MS.entries()) {
    await using _load = new Load({ endpoints: pair.source.endpoints, seed, pauseMs });
    await sleep(PERIOD_MS);
    image = await browser.screenshot();
  }
  return image;
}

writeFileSync(IMAGE, await takeScreenshot(chromium));
