// @module-tag ci
// @module-tag data-safety

import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { FROM_KEY } from '../../src/base/model/ranges.ts';
import { destinationCluster } from '../../src/clusters/cluster.ts';
import { contextOf } from '../../src/config/context.ts';
import { loadConfig } from '../../src/config/load.ts';
import { transferPolicyOf } from '../../src/download/transfer-policy.ts';
import { CREATE_WRITER } from '../../src/etcd/client/cluster-writer.ts';
import { readHeader } from '../../src/etcd/client/header.ts';
import { readSavedChanges } from '../../src/old-source/save.ts';
import { saveRehearsal } from '../../src/old-source/save-rehearsal.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { firstRelease } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';

test.for(firstRelease(['3.6', '3.4', '3.5', '3.7']))(
  'the history of etcd %s gives the same changes as its snapshot, even without a leader',
  async version => {
    await using standby = await EtcdCluster.start({
      programs: await binariesFor(version),
      size: 2,
    });
    const dataDir = mkdtempSync(join(tmpdir(), 'save-rehearsal-'));
    onTestFinished(() => rmSync(dataDir, { recursive: true }));
    const config = loadConfig({ dataDir, destEndpoints: standby.endpoints[0] }, {});
    const context = contextOf(config, pino({ enabled: false }));
    using client = await destinationCluster(context).connect();
    const writer = client[CREATE_WRITER](undefined);

    for (const lease of [1n, 2n]) await writer.leaseGrant(lease, 600);
    for (const lease of [0n, 1n, 2n]) await writer.put({ key: Buffer.from(`old/${lease}`), lease });
    const { revision: opened } = await readHeader(client, FROM_KEY);
    await writer.compact(opened);
    await writer.leaseRevoke(1n);
    await writer.put({ key: Buffer.from('new'), value: Buffer.from('1'), lease: 2n });
    await standby.etcdctl(['del', 'old/', '--prefix']);
    const { revision } = await readHeader(client, FROM_KEY);
    client.requiresLeader = false;
    await standby.members[1]?.stop('SIGKILL');
    await until(async () => (await client.status()).errors.length > 0, 'the loss of the leader');

    const folder = join(dataDir, 'saved');
    const options = {
      config,
      from: { client, name: 'the standby', revision },
      policy: transferPolicyOf(context),
      folder,
      signal: new AbortController().signal,
    };
    const save = async (commonRevision: number, isUnproven = false) => {
      const saved = await saveRehearsal(
        { ...options, origin: { kind: 'rehearsal' }, commonRevision, isUnproven },
        () => true,
      );
      expect(saved).toEqual(await readSavedChanges(folder));
      const lines = readFileSync(join(folder, 'changes.jsonl'), 'utf8');
      return { ...saved, lines, hasSnapshot: existsSync(join(folder, 'snapshot.db')) };
    };
    const fromHistory = await save(opened);
    expect(fromHistory).toMatchObject({ changes: 4, hasSnapshot: false });
    expect(fromHistory.lines).toMatch(/"lease_ended":true.*"lease_ended":false/s);
    expect(await save(opened, true)).toEqual({ ...fromHistory, hasSnapshot: true });
    expect(await save(revision)).toMatchObject({ changes: 0, hasSnapshot: false });
    for (const earlier of [opened - 1, opened - 2])
      expect(await save(earlier)).toMatchObject({ compacted_revision: opened, hasSnapshot: true });
  },
);
