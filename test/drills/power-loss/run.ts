import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorText } from '../../../src/base/errors/errors.ts';
import { fill, forEachKey } from '../../kit/bulk.ts';
import { checkRecovered } from '../lifecycle/checks.ts';
import type { Instance } from '../lifecycle/instance.ts';
import { type Conditions, ON_LOOPBACK, PLAIN_MIRROR, PLAIN_SETTINGS } from '../lifecycle/life.ts';
import { install } from '../lifecycle/procedures.ts';
import { finishTrial } from '../lifecycle/rehearsal.ts';
import { RETAINED_ENTRIES } from '../lifecycle/site.ts';
import { World, type WorldOptions } from '../lifecycle/world.ts';
import {
  checkAllCopies,
  checkNoDamage,
  continuityCheck,
  historyCheck,
  untilRecording,
} from './checks.ts';
import { MOMENTS } from './moments.ts';
import { TappedNetwork } from './network.ts';
import type { Cut } from './plan.ts';
import { type Rig, Round } from './round.ts';

const FIRST_KEYS = 5_000;
const FIXED_CONDITIONS = {
  ...ON_LOOPBACK,
  ...PLAIN_MIRROR,
  ...PLAIN_SETTINGS,
  setup: 'adopted',
  a: 1,
  b: 1,
  busy: false,
  auth: false,
  healthChecks: false,
  forwarding: false,
} as const;
/** Read at import, before the drill moves its temporary files to a folder that it removes. */
const LOGS = join(tmpdir(), 'etcd-syncer-failed-cut-');

export type Deployment = Pick<Conditions, 'mode' | 'instances'>;

/**
 * Takes a new pair through the cuts, and returns how many logs were compared with an
 * acknowledgement. Throws at the first check that fails.
 */
export async function runCuts(
  deployment: Deployment,
  cuts: readonly Cut[],
  options: WorldOptions,
): Promise<number> {
  const network = new TappedNetwork();
  await using world = new World({ ...FIXED_CONDITIONS, ...deployment }, network, options);
  let checkedLogs = 0;
  try {
    await setUp(world);
    for (const [i, cut] of cuts.entries()) {
      const { moment, reboots, writtenShare } = cut;
      const boot = reboots ? 'a new boot ID' : 'the same boot ID';
      world.log(`cut ${i + 1}: ${moment}, ${boot}, ${100 * writtenShare}% of unsynced pages kept`);
      checkedLogs += await runCut({ world, network, timeoutMs: options.timeoutMs }, cut);
    }
    await finishTrial(world);
    await checkRecovered(world);
    if (!world.isPromoted) await checkAllCopies(world);
    checkNoDamage(world);
    return checkedLogs;
  } catch (cause) {
    const logs = mkdtempSync(LOGS);
    await world.saveLogs(logs);
    throw new Error(`${errorText(cause)} (the logs are in ${logs})`, { cause });
  }
}

async function setUp(world: World): Promise<void> {
  await install(world);
  const endpoints = world.primary.clientUrls;
  await fill({ endpoints, from: 0, to: FIRST_KEYS }, number => String(number).padEnd(100));
  // The source discards its first entries, so the first copy is a snapshot.
  const entries = { endpoints, from: 0, to: 3 * RETAINED_ENTRIES };
  await forEachKey(entries, (client, number) => client.put('filler').value(number).exec());
  for (const instance of world.instances) {
    world.configure(instance);
    instance.options = [...instance.options, '--history-retention=1h'];
    instance.start();
  }
}

async function runCut(rig: Rig, cut: Cut): Promise<number> {
  const { world } = rig;
  const { during, continues, run } = MOMENTS[cut.moment];
  // A promotion ends the timeline, and the failback overwrites the cluster to compare it with.
  if (cut.moment === 'promotion') await checkAllCopies(world);
  const checkContinuity = during === 'replication' ? await continuityCheck(rig) : undefined;
  const checkHistory = historyCheck(world);
  await using round = new Round(rig, cut, await victimsOf(world, cut));
  await run(round);
  if (!continues) {
    await checkRecovered(world);
    world.episode = { instanceLosses: 0 };
    await checkContinuity?.();
    if (!world.isPromoted) {
      await untilRecording(world);
      await world.eventually('a write after the cut', () => round.writer.write());
      await checkHistory(round.writer.writes);
    }
  }
  checkNoDamage(world);
  return round.checkedLogs;
}

/** An operation is always interrupted at the instance that runs it. */
async function victimsOf(world: World, { moment, target }: Cut): Promise<readonly Instance[]> {
  const { during } = MOMENTS[moment];
  if (during === 'setup') return world.instances;
  const activeFirst = (await world.observe()).map(({ instance }) => instance);
  if (target === 'all') return activeFirst;
  return target === 'passive' && during === 'replication'
    ? activeFirst.slice(-1)
    : activeFirst.slice(0, 1);
}
