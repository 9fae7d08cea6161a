// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import type { PromotionStatus } from '../../src/contract/promotion/types.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { reportOf } from '../kit/promote-pair.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { startPair as startInstances } from './rehearsal-kit.ts';

/* A firewall blocks only the primary's peer ports, so its clients keep writing. */

const programs = await binariesFor('3.5');

function through(link: FaultLink): (url: string) => Promise<string> {
  return async url => {
    link.target = url;
    return link.url;
  };
}

const LOST_WRITES = { kind: 'known-loss', text: expect.stringMatching(/\b1,?500\b/) };

async function startPair(mode: string, link: FaultLink) {
  const advertisePeer = through(link);
  if (mode === 'mirror') {
    const releases = { source: programs, destination: programs };
    return await Pair.start({ ...releases, advertiseSourcePeer: advertisePeer });
  }
  const source = await EtcdCluster.start({ programs, advertisePeer });
  const pair = await ReplicaPair.start({ programs, source });
  const dispose = async (): Promise<void> => {
    await pair[Symbol.asyncDispose]();
    await source[Symbol.asyncDispose]();
  };
  return { source, syncer: pair.syncer, [Symbol.asyncDispose]: dispose };
}

async function write({ endpoints }: EtcdCluster, count: number): Promise<void> {
  const client = new Etcd3({ hosts: endpoints });
  try {
    for (let written = 0; written < count; written += 100)
      await Promise.all(Array.from({ length: 100 }, () => client.put('lost').value('x').exec()));
  } finally {
    client.close();
  }
}

async function promote({ dataDir }: Syncer, ...flags: string[]): Promise<PromotionStatus> {
  await using command = new Program(['promote', '--json', `--data-dir=${dataDir}`, ...flags]);
  return reportOf(command, await command.exited());
}

function warningsOf({ warnings }: PromotionStatus): string {
  return warnings.map(({ text }) => text).join('\n');
}

test.each([
  { mode: 'replica', isRehearsing: false, position: '1,500 revisions ahead' },
  { mode: 'mirror', isRehearsing: true, position: 'at revision 1502' },
])(
  'status and a failover use the revision at the client port ($mode, rehearsal: $isRehearsing)',
  async ({ mode, isRehearsing, position }) => {
    await using link = await FaultLink.start();
    await using pair = await startPair(mode, link);
    const { source, syncer } = pair;
    const verdict = async (): Promise<string> => JSON.stringify((await syncer.status()).verdict);
    await source.etcdctl(['put', 'a', '1']);
    syncer.start();
    await until(async () => (await syncer.status()).phase === 'replicating', 'replication');
    if (isRehearsing) expect((await promote(syncer, '--rehearsal', '--yes')).step).toBe('done');
    link.set({ holds: 'both' });
    link.reset();
    await write(source, 1_500);

    await expect.poll(verdict, { timeout: 30_000 }).toContain(`serves clients and is ${position}`);
    const { overview } = await syncer.status();
    expect(overview?.source.members).toMatchObject([{ state: 'up' }]);
    expect(JSON.stringify(overview)).not.toMatch(/--accept-loss|not responding/);

    const plan = await promote(syncer, '--accept-loss', '--dry-run');
    expect(warningsOf(plan)).toContain(position);
    const result = await promote(syncer, '--accept-loss');
    expect(result.destination_revision).toBeGreaterThan(1_502);
    expect(result).toMatchObject({ complete: false, revision: 2, highest_revision: 1_502 });
    expect(result.warnings).toContainEqual(LOST_WRITES);

    await syncer.until(({ old_source }) => old_source?.revision !== undefined);
    expect((await syncer.status()).old_source?.passed_revision).toBeUndefined();
    await write(source, result.destination_revision - 1_400);
    await syncer.until(({ old_source, verdict }) => {
      const passed = old_source?.passed_revision;
      return passed !== undefined && `${verdict?.text} ${verdict?.detail}`.includes(String(passed));
    });
    if (mode === 'mirror' || isRehearsing) return;
    await using failback = new Program(['failback', '--dry-run', `--data-dir=${syncer.dataDir}`]);
    await failback.exited();
    expect(failback.stderr).toContain('REFUSED: the old primary must be reachable at its peer');
  },
);

test.each(['replica', 'mirror'])(
  'a failover passes the primary after a restart during the cut (%s)',
  async mode => {
    await using link = await FaultLink.start();
    await using pair = await startPair(mode, link);
    const { source, syncer } = pair;
    await source.etcdctl(['put', 'a', '1']);
    syncer.start();
    await until(async () => (await syncer.status()).phase === 'replicating', 'replication');
    await syncer.until(({ member_lists }) => member_lists?.source.members.length === 1);
    await syncer.kill('SIGTERM');
    link.set({ cutsAfterBytes: 0 });
    await write(source, 1_500);
    syncer.start();
    await syncer.until(({ verdict }) => /still serves clients/.test(verdict?.text ?? ''));
    const { overview } = await syncer.status();
    expect(overview?.source.members).toMatchObject([{ state: 'up' }]);
    expect(JSON.stringify(overview)).not.toMatch(/If the primary is lost/);
    await using preflight = new Program(['preflight', `--data-dir=${syncer.dataDir}`]);
    await preflight.exited();
    expect(preflight.stdout).toContain('SOURCE_UNREACHABLE');
    expect(preflight.stdout).not.toContain('DEST_NOT_EMPTY');
    // It must not take the ports on which the service is about to listen.
    if (mode === 'replica')
      expect(preflight.stdout).toContain('`run` is running: check the streams');
    expect(syncer.isRunning, syncer.output).toBe(true);
    const result = await promote(syncer, '--accept-loss');
    expect(result.destination_revision).toBeGreaterThan(1_502);
  },
);

test.each([
  { mode: 'replica', count: 1 },
  { mode: 'mirror', count: 2 },
])(
  'the revision still counts after the primary has died ($mode, instances: $count)',
  async ({ mode, count }) => {
    await using link = await FaultLink.start();
    const flags = [`--mode=${mode}`, ...(count > 1 ? ['--ha'] : [])];
    await using pair = await startInstances(flags, count, { advertisePeer: through(link) }, {});
    const { source, syncer, instances } = pair;
    await source.etcdctl(['put', 'a', '1']);
    syncer.start();
    await syncer.caughtUp();
    const survivor = instances.at(-1)!;
    if (survivor !== syncer) {
      survivor.start();
      await survivor.until(({ ha }) => ha?.standby?.warm === true);
    }
    link.set({ holds: 'both' });
    link.reset();
    await write(source, 1_500);
    const { seenRevision } = new DataDir(survivor.dataDir);
    await until(async () => (await seenRevision.read())?.revision === 1_502, 'the revision');
    await source.members[0]!.stop('SIGKILL');
    if (survivor !== syncer) {
      await syncer.kill('SIGKILL');
      await survivor.until(({ overview }) => overview?.standby_data.as_of !== undefined);
    } else {
      const plan = warningsOf(await promote(survivor, '--accept-loss', '--dry-run'));
      expect(plan).toContain('was 1,500 revisions ahead');
      if (mode === 'mirror') expect(plan).toMatch(/ 2,\d{3} revisions will be written/);
    }

    const result = await promote(survivor, '--accept-loss');
    expect(result.destination_revision).toBeGreaterThan(1_502);
    expect(result).toMatchObject({ complete: false, revision: 2, highest_revision: 1_502 });
    expect(result.warnings).toContainEqual(LOST_WRITES);
  },
);
