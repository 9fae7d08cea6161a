// The recipes of record-samples.ts for a copier, in the layout of test/upgrade/copier.ts.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { FaultLink } from '../test/kit/fault-link.ts';
import { until } from '../test/kit/until.ts';
import { Shell } from '../test/mirror/sources/zookeeper/kit/java-client.ts';
import { failOverPair, NATIVE, pairFlags } from '../test/upgrade/copier.ts';
import { DATA, LEASE_TTL, LEASED, type Sample } from '../test/upgrade/sample.ts';
import { slowLinkTo } from './mirror-recipes.ts';
import { stop } from './sample-steps.ts';

/** Leaves a copy of the copier's checkpoint at the standby, which lacks the copier's last delete. */
export async function withCopier(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  const deleted = `${DATA}deleted`;
  await source.startAndWait();
  const interrupt = new AbortController();
  const service = sample.command(['run', ...pairFlags(sample)], interrupt.signal);
  await sample.untilReplicating(sample.operatorFlags(1));

  await using shell = new Shell(sample.ensemble);
  await shell.run(`open a ${LEASE_TTL * 1_000}`);
  await shell.run(`create a PERSISTENT ${DATA.slice(0, -1)}`);
  await shell.run(`create a EPHEMERAL ${LEASED} leased`);
  await shell.run(`create a PERSISTENT ${deleted} soon`);
  // Like a gateway, the link has an address that no member advertises.
  await using link = await FaultLink.start(source.clientUrl);
  const copier = await sample.run(0, [`--dest-endpoints=${link.url}`]);
  await copier.caughtUp();
  await source.put(NATIVE, 'yes');
  await until(
    async () => {
      const keys = [...(await destination.keys('__etcd_syncer__/'))];
      const copy = keys.find(([key]) => key.includes('/copiers/'))?.[1].value;
      return JSON.parse(copy ?? '{}').other_writers;
    },
    'the copy of the checkpoint to record the other writer',
    180_000,
  );
  await until(() => existsSync(join(sample.dataDir(1), 'copiers.json')), 'the list of copiers');
  interrupt.abort();
  const { exitCode, stderr } = await service;
  assert.equal(exitCode, 0, stderr);

  await shell.run(`delete a ${deleted}`);
  await until(async () => (await source.get(deleted)) === undefined, 'the delete');
  await stop(copier);
  assert(existsSync(join(sample.dataDir(), 'recent-deletes.json')));
}

/** Kills the copier after it has claimed its checkpoint at the new primary, and before it has repaired a key. */
export async function interruptedSuccession(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  await withCopier(sample);
  await source.stop();
  await failOverPair(sample);
  await using link = await slowLinkTo(sample);
  const copier = await sample.run(0, [`--dest-endpoints=${link.url}`]);
  const isClaimed = async (): Promise<boolean> =>
    [...(await destination.keys('__etcd_syncer__/')).values()].some(
      ({ value }) => value.includes('"succession":') && value.includes('"watches":'),
    );
  await until(isClaimed, 'the claim', 180_000);
  await copier.kill('SIGKILL');
  assert(
    (await isClaimed()) && (await destination.get(`${DATA}deleted`)),
    'the kill missed the comparison; record the sample again',
  );
}
