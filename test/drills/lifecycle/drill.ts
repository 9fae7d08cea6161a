import useMemory from '../../kit/in-memory.ts';
import { canCreateSites, SITES_REQUIREMENT } from '../../kit/sites/supported.ts';
import { type Drill, type DrillOptions, type Findings, releaseFor } from '../findings.ts';
import { generateLife } from './generate.ts';
import { PLAIN_MIRROR, PLAIN_SETTINGS, parseLife, printLife } from './life.ts';
import { runLife } from './run.ts';

export const lifecycle: Drill = {
  name: 'lifecycle',
  about: 'one pair goes through random operations and faults, in replica or mirror mode',
  missingTools: ({ life }) =>
    parseLife(life).conditions.network === 'sites' && !canCreateSites() ? [SITES_REQUIREMENT] : [],
  async run(options, findings) {
    const { minutes, rounds, seed } = options;
    const endMs = Date.now() + minutes * 60_000;
    const leaveMemory = useMemory();
    try {
      for (let round = 0; minutes > 0 ? Date.now() < endMs : round < rounds; round += 1)
        await runSeed(seed + round, options, findings);
    } finally {
      leaveMemory?.();
    }
  },
};

async function runSeed(seed: number, options: DrillOptions, findings: Findings): Promise<void> {
  const given = parseLife(options.life);
  const isReplay = given.steps.length > 0;
  // A replay from an older release does not name the conditions that were added since.
  const unnamed = isReplay && { setup: 'manual' as const, ...PLAIN_MIRROR, ...PLAIN_SETTINGS };
  const fixed = { ...unnamed, ...given.conditions };
  const generated = generateLife(seed, options.episodes, fixed);
  const life = isReplay ? { ...generated, steps: given.steps } : generated;
  const programs = releaseFor(options, seed);
  const name = `seed ${seed}, etcd ${programs.version}`;
  await findings.part(name, async () => {
    log(printLife({ ...life, steps: [] }));
    const { steps, writes, failure } = await runLife(life, {
      programs,
      timeoutMs: 1_000 * options.timeout,
      log,
    });
    findings.check(
      name,
      failure === undefined,
      failure?.reason ?? `${life.conditions.mode} mode, ${steps.length} steps, ${writes} writes`,
    );
    if (failure === undefined) return;
    findings.figure('replay', failure.replay);
    findings.figure('logs', failure.logs);
  });
}

/** The time is that of the processes' logs. */
export function log(line: string): void {
  console.error(`    ${new Date().toISOString().slice(11, 23)} ${line}`);
}
