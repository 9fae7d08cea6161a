import { setTimeout as sleep } from 'node:timers/promises';
import { readContents } from '../kit/compare.ts';
import { Load, seededRandom } from '../kit/load.ts';
import { Pair } from '../kit/pair.ts';
import { CheckpointWatch } from './checkpoint-watch.ts';
import type { Drill } from './findings.ts';
import { checkSingleWrites, SingleWrites } from './single-writes.ts';

const SETTLE_MS = 120_000;
/**
 * Each process runs for a random time up to this limit. The shortest runs end before the checkpoint
 * is claimed, and the longest after many batches.
 */
const MAX_UPTIME_MS = 4_000;

/** Kills etcd-syncer repeatedly under load. */
export const kills: Drill = {
  name: 'kills',
  about: 'SIGKILL of etcd-syncer at random moments under load',
  async run(options, findings) {
    await using pair = await Pair.start(options);
    await using watch = await CheckpointWatch.start(pair.destination.endpoints);
    const { syncer, source } = pair;
    const random = seededRandom(options.seed);
    const phases = new Map<string, number>();
    const unexpectedExits: string[] = [];
    syncer.start();
    await syncer.caughtUp();
    const load = new Load({ endpoints: source.endpoints, seed: options.seed });
    const singles = new SingleWrites(source.endpoints);
    for (let kill = 0; kill < options.kills; kill += 1) {
      // On a busy machine, startup outlasts most runs, so no kill would otherwise interrupt a
      // batch.
      if (kill % 2 === 0) await syncer.until(({ destination }) => (destination.batches ?? 0) > 0);
      await sleep(random() * MAX_UPTIME_MS);
      const phase = (await syncer.status().catch(() => undefined))?.phase ?? 'starting';
      phases.set(phase, (phases.get(phase) ?? 0) + 1);
      const code = await syncer.kill('SIGKILL');
      if (code !== null)
        unexpectedExits.push(`exited by itself with code ${code}: ${syncer.output.slice(-300)}`);
      syncer.start();
    }
    await load.stop();
    await singles.stop();
    findings.none('differences at the end', await pair.settledDifferences(SETTLE_MS));
    await watch.complete();
    const { keys, leases } = await readContents(pair.destination.endpoints);
    findings.figure(`phases at the ${options.kills} kills`, counts(phases));
    findings.none('unexpected exits', unexpectedExits);
    findings.figure('successful requests', load.done + singles.done);
    findings.figure('failed requests', `${load.failed + singles.failed} ${load.lastFailure}`);
    findings.figure('mixed load by request type', counts(load.doneByKind));
    findings.figure('keys, leases compared', `${keys.size}, ${leases.size}`);
    await checkSingleWrites(pair, findings);
    findings.figure('checkpoints observed', watch.seen.length);
    findings.check('processes that claimed the checkpoint', watch.writers > 1, watch.writers);
    findings.none('checkpoints that went backwards or were missed', watch.faults());
  },
};

export function counts(byName: ReadonlyMap<string, number>): string {
  return [...byName].map(([name, count]) => `${count} ${name}`).join(', ');
}
