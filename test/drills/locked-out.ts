import { fill, forEachKey } from '../kit/bulk.ts';
import { PromotePair, reportOf } from '../kit/promote-pair.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';

/**
 * Longer than the drill, so the leases need no keepalives, and below the TTL floor, so their TTL is
 * raised.
 */
const TTL = 550;
/** Time allowed for the destination to catch up. */
const SETTLE_MS = 600_000;

interface Load {
  readonly what: string;
  readonly leases: number;
  readonly keys: number;
  readonly flags: readonly string[];
}

/**
 * Measures the write downtime of a promotion: the source is dead or its clients are stopped, and
 * the destination is not yet writable.
 */
export const lockedOut: Drill = {
  name: 'locked-out',
  about: 'write downtime of a promotion, with 10,000 and --leases leases, and --keys keys',
  async run(options, findings) {
    const loads: readonly Load[] = [
      { what: '10,000 leases', leases: 10_000, keys: 0, flags: [] },
      { what: `${options.leases} leases`, leases: options.leases, keys: 0, flags: [] },
      { what: `${options.keys} keys`, leases: 0, keys: options.keys, flags: [] },
      {
        what: `${options.keys} keys, however long it takes`,
        leases: 0,
        keys: options.keys,
        flags: ['--bump-limit=3600'],
      },
    ];
    for (const load of loads) {
      for (const isPlanned of [true, false]) {
        const name = `${load.what}, ${isPlanned ? 'planned' : 'unplanned'}`;
        await findings.part(name, () => measurePromotion(options, load, isPlanned, name, findings));
      }
    }
  },
};

async function measurePromotion(
  options: DrillOptions,
  { leases, keys, flags }: Load,
  isPlanned: boolean,
  name: string,
  findings: Findings,
): Promise<void> {
  await using setup = await PromotePair.start(options);
  const { source, syncer } = setup.pair;
  syncer.start();
  await syncer.caughtUp();
  const { endpoints } = source;
  await fill({ endpoints, from: 0, to: keys }, number => `${number} ${'v'.repeat(500)}`);
  await forEachKey({ endpoints, from: 1, to: leases + 1 }, async (client, number) => {
    const ID = String(number);
    await client.leaseClient.leaseGrant({ ID, TTL });
    await client.put(`leased/${ID}`).value('v').lease(ID);
  });
  await syncer.caughtUp(SETTLE_MS);
  if (!isPlanned) await source.members[0]?.stop('SIGKILL');
  const loss = isPlanned ? [] : ['--accept-loss'];
  await using program = setup.startPromote(['--leases-in-background', ...loss, ...flags]);
  const { seconds = Number.NaN, warnings } = reportOf(program, await program.exited());
  findings.figure(`${name}: seconds`, `${seconds.toFixed(1)} (${stepsOf(syncer.output)})`);
  const lowRevisionWarnings = warnings.filter(({ code }) => code === 'DEST_REVISION_LOW').length;
  const raised = warnings.find(({ text }) => text.includes('have a longer TTL'))?.text ?? 'none';
  findings.figure(
    `${name}: revision, leases with a raised TTL`,
    `${lowRevisionWarnings === 0 ? 'high' : 'low'}, ${raised}`,
  );
}

/** Lists the promotion steps that took at least half a second, according to the log. */
function stepsOf(output: string): string {
  const lines = output.split('\n').filter(line => line.includes('"msg":"promotion"'));
  const steps = lines.map(line => JSON.parse(line) as { time: number | string; step: string });
  return steps
    .slice(0, -1)
    .map(({ time, step }, i) => ({
      step,
      ms: +new Date(steps[i + 1]?.time ?? 0) - +new Date(time),
    }))
    .filter(({ ms }) => ms >= 500)
    .map(({ step, ms }) => `${step} ${(ms / 1_000).toFixed(1)}`)
    .join(', ');
}
