import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import type { Build } from '../test/kit/program.ts';
import { runCommand } from '../test/kit/run-command.ts';
import type { Figures, Sample } from './types.ts';

/** The part of the `--out` file that every release writes. */
interface Results {
  readonly scenarios: readonly { readonly samples: readonly Pick<Sample, 'figures'>[] }[];
}

/**
 * Runs one variant in a new process, with the benchmark of the build's own checkout. This is for
 * scenarios that import internal modules, whose paths and interfaces differ between commits.
 */
export async function measureInCheckout(
  { launcher = [], node = process.execPath, main }: Build,
  scenario: string,
  variant: string,
): Promise<Figures> {
  const checkout = main === undefined ? dirname(import.meta.dirname) : resolve(main, '../../..');
  const dir = await mkdtemp(join(tmpdir(), 'etcd-syncer-bench-'));
  try {
    const out = join(dir, 'results.json');
    const [program = '', ...args] = [...launcher, node, '--import=tsx', 'bench/main.ts'];
    const options = [
      `--scenario=${scenario}`,
      `--variant=${variant}`,
      '--rounds=1',
      `--out=${out}`,
    ];
    await runCommand(program, [...args, ...options], { cwd: checkout });
    const { scenarios } = JSON.parse(await readFile(out, 'utf8')) as Results;
    const sample = scenarios[0]?.samples[0];
    if (sample === undefined) {
      throw new Error(`the ${scenario} scenario in ${checkout} has no variant "${variant}"`);
    }
    return sample.figures;
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}
