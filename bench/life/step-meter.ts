import { diskUsage } from '../../src/base/util/disk-usage.ts';
import { startRepeating } from '../../src/base/util/pause.ts';
import { anonymousBytes, childrenOf, cpuSeconds, nowMs, ProcessGone } from '../measure.ts';
import type { Figures } from '../types.ts';

const SAMPLE_MS = 100;
const DISK_SAMPLE_MS = 1_000;
const MIB = 1024 ** 2;

type Groups = Readonly<Record<string, readonly number[]>>;

/**
 * Times `work`. Unlike Meter, it samples, since processes come and go meanwhile. Each group gets its
 * total CPU time, and the peak anonymous memory of its largest process. Both include child processes.
 */
export async function measureStep(
  groups: () => Groups,
  dir: string,
  work: () => Promise<unknown>,
): Promise<Figures> {
  const figures: Record<string, number> = { whole_s: 0 };
  for (const group of Object.keys(groups()))
    Object.assign(figures, { [`${group}_cpu_s`]: 0, [`${group}_mb`]: 0 });
  const notePeak = (name: string, bytes: number): void => {
    figures[name] = Math.max(figures[name] ?? 0, bytes / MIB);
  };
  const lastCpu = new Map([...readGroups(groups())].map(({ pid, cpu }) => [pid, cpu]));
  const sample = async (): Promise<void> => {
    for (const { group, pid, cpu, bytes } of readGroups(groups())) {
      const name = `${group}_cpu_s`;
      figures[name] = (figures[name] ?? 0) + cpu - (lastCpu.get(pid) ?? 0);
      lastCpu.set(pid, cpu);
      notePeak(`${group}_mb`, bytes);
    }
  };
  const sampleDisk = async (): Promise<void> => notePeak('disk_mb', await diskUsage([dir]));

  await using _processes = startRepeating(sample, SAMPLE_MS);
  await using _disk = startRepeating(sampleDisk, DISK_SAMPLE_MS);
  const startedMs = nowMs();
  await work();
  figures.whole_s = (nowMs() - startedMs) / 1_000;
  await Promise.all([sample(), sampleDisk()]);
  return figures;
}

function* readGroups(
  groups: Groups,
): Generator<{ group: string; pid: number; cpu: number; bytes: number }> {
  for (const [group, pids] of Object.entries(groups)) {
    for (const pid of pids) {
      try {
        yield { group, pid, cpu: cpuSeconds(pid), bytes: anonymousBytes(pid) };
        yield* readGroups({ [group]: childrenOf(pid) });
      } catch (error) {
        if (!(error instanceof ProcessGone)) throw error;
      }
    }
  }
}
