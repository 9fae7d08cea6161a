// @module-tag quick

import { expect, test } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import { Load, PAUSE_MS } from '../../../kit/load.ts';
import { Pair } from '../../../kit/pair.ts';
import { Program } from '../../../kit/program.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const both = { source: release, destination: release, isWatched: true };

test('copies existing data, then follows changes', async () => {
  await using pair = await Pair.start(both);
  await pair.source.etcdctl(['put', 'before', 'the start']);
  await using load = new Load({ endpoints: pair.source.endpoints, seed: 1, pauseMs: PAUSE_MS });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const { done } = load;
  await pair.syncer.until(() => load.done > done + 100);
  await load.stop();
  expect(await pair.settledDifferences()).toEqual([]);
  await pair.syncer.until(({ verdict }) => verdict?.state === 'good');
  await using preflight = new Program([
    'preflight',
    '--json',
    '--source=watch',
    `--source-endpoints=${pair.source.endpoints.join(',')}`,
    `--dest-endpoints=${pair.destination.endpoints.join(',')}`,
    `--data-dir=${pair.syncer.dataDir}`,
    `--http-listen=${pair.syncer.httpAddress}`,
  ]);
  await preflight.exited();
  const { findings } = JSON.parse(preflight.stdout) as {
    findings: { check: string; state: string }[];
  };
  const sourceFindings = findings.filter(({ check }) => check.startsWith('source'));
  expect(sourceFindings.filter(({ state }) => state !== 'ok')).toEqual([]);
  expect(sourceFindings.length).toBeGreaterThan(4);
  expect(preflight.stdout).toContain('7 times the database of');
});
