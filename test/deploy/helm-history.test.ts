import { describe, expect, test } from 'vitest';
import { CLUSTERS } from './chart-values.ts';
import { containerOf, render } from './helm.ts';
import { loadPod, podOf } from './helm-pod.ts';

describe('historyRetention', { tags: ['helm'] }, () => {
  test.each([
    ['plain', {}, 86_400, '1536Mi'],
    ['plain', { historyRetention: null }, 86_400, '1536Mi'],
    ['watch', {}, 0, '1024Mi'],
    ['watch', { historyRetention: '1h' }, 3_600, '1536Mi'],
    ['plain', { historyRetention: '0' }, 0, '1024Mi'],
    ['plain', { historyRetention: 0 }, 0, '1024Mi'],
    ['plain', { config: { 'history-retention': '1h30m' } }, 5_400, '1536Mi'],
    ['adopted', { historyRetention: '7d' }, 604_800, '1536Mi'],
  ] as const)('%s with %j keeps %i s, within %s', (kind, values, seconds, memory) => {
    const all = render({ ...CLUSTERS[kind].values, ...values });
    const pod = podOf(all);
    expect(loadPod(pod).config.historyRetention).toBe(seconds);
    expect(containerOf(all)).toMatchObject({ resources: { limits: { memory } } });
    expect(pod.variables.NODE_OPTIONS).toBe('--max-old-space-size=640');
  });

  test('is refused with ZooKeeper', () => {
    expect(() => render({ ...CLUSTERS.zookeeperQuorum.values, historyRetention: '24h' })).toThrow(
      'need an etcd source',
    );
  });

  test.each(['a day', 24])('refuses the value %j', historyRetention => {
    expect(() => render({ ...CLUSTERS.plain.values, historyRetention })).toThrow(
      'historyRetention',
    );
  });
});
