import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fetchOwnStatus } from '../../../src/cli/pair/own-status.ts';
import { loadConfig } from '../../../src/config/load.ts';

test.each([
  ['a', 'b', 'fulfilled'],
  ['b', 'a', 'fulfilled'],
  ['0', undefined, 'fulfilled'],
  ['a', 'c', 'rejected'],
])('the status of %s and %s at the port of a and b is %s', async (source, destination, outcome) => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-status-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'config.yaml'), `data-dir: ${dir}\n`);
  const config = loadConfig({ config: join(dir, 'config.yaml') }, {});
  const stored = (id: string) => ({ cluster_id: id, endpoints: [`${id}:2379`] });
  await config.dataDir.clusterIds.write({ source: stored('a'), dest: stored('b') });
  const call = async () => ({
    source: { cluster_id: source },
    destination: { cluster_id: destination },
  });
  const [result] = await Promise.allSettled([fetchOwnStatus({ call, url: '' }, config)]);
  expect(result.status).toBe(outcome);
});
