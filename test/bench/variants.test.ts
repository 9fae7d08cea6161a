import { describe, expect, test } from 'vitest';
import { pairedRatios } from '../../bench/report.ts';
import { selectVariants, type Variant } from '../../bench/rounds.ts';
import type { ScenarioOptions } from '../../bench/types.ts';

describe('selectVariants', () => {
  const measure: Variant['measure'] = async ({ build }) => ({
    isOld: Number(build.main === 'old'),
  });
  const all: Variant[] = [
    { name: 'near', isSyncer: true, baselines: ['tool, far'], measure },
    { name: 'far', isSyncer: true, baselines: ['near'], measure },
    { name: 'tool, far', measure },
  ];
  const otherBuilds = new Map([['v1', { main: 'old' }]]);

  test('repeats etcd-syncer for each build, with baselines from the same build', () => {
    const variants = selectVariants({ variants: undefined, otherBuilds }, all);
    expect(variants.map(({ name, baselines = [] }) => [name, baselines])).toEqual([
      ['near', ['tool, far', 'near, v1']],
      ['near, v1', ['tool, far']],
      ['far', ['near', 'far, v1']],
      ['far, v1', ['near, v1']],
      ['tool, far', []],
    ]);
  });

  test('lets the other build run first in every second round', () => {
    const variants = selectVariants({ variants: undefined, otherBuilds }, all, 2);
    expect(variants.map(({ name }) => name)).toEqual([
      'near, v1',
      'near',
      'far, v1',
      'far',
      'tool, far',
    ]);
  });

  test('runs each variant with its own build', async () => {
    const variants = selectVariants({ variants: ['near'], otherBuilds }, all);
    const options = { build: {} } as ScenarioOptions;
    const figures = await Promise.all(
      variants.map(variant => variant.measure(options, () => undefined)),
    );
    expect(figures).toEqual([{ isOld: 0 }, { isOld: 1 }]);
  });

  test.each([
    ['far', ['far', 'far, v1']],
    ['tool', ['tool, far']],
    ['v1', ['near, v1', 'far, v1']],
    ['v1, far', ['far, v1']],
    ['too', []],
  ])('--variant "%s" selects %j', (selector, names) => {
    const variants = selectVariants({ variants: [selector], otherBuilds }, all);
    expect(variants.map(({ name }) => name)).toEqual(names);
  });
});

test('ratios pair the runs of one round, and skip what either side lacks', () => {
  const samples = [
    { variant: 'limit', baselines: [], round: 1, figures: { rate: 100 } },
    { variant: 'a', baselines: ['limit', 'absent'], round: 1, figures: { rate: 50, cpu: 1 } },
    { variant: 'limit', baselines: [], round: 2, figures: { rate: 40 } },
    { variant: 'a', baselines: ['limit', 'absent'], round: 2, figures: { rate: 10, cpu: 1 } },
    { variant: 'a', baselines: ['limit', 'absent'], round: 3, figures: { rate: 99, cpu: 1 } },
  ];
  expect(pairedRatios(samples, ['rate', 'cpu'])).toEqual({
    'a / limit': { rate: { median: 0.375, min: 0.25, max: 0.5 } },
  });
});
