import { describe, expect, test } from 'vitest';
import { CLUSTERS, type ClusterKind, forInstallation, MEMBERS } from './chart-values.ts';
import { find, render } from './helm.ts';
import { loadPod, podOf } from './helm-pod.ts';

const PLAIN = CLUSTERS.plain.values;
const POLICY = { networkPolicy: { members: MEMBERS } };
const PEER_TLS = { tls: { peer: { secret: 'peer' } } };

describe('a new installation', { tags: ['helm'] }, () => {
  test.each([
    [/mode is required/, { ...PLAIN, ...POLICY }],
    [/mode is required/, { ...PLAIN, gateway: { only: true } }],
    [/networkPolicy.members or tls.peer/, { ...PLAIN, mode: 'mirror' }],
    [/act as a member of the standby/, { ...CLUSTERS.replica.values, ...PEER_TLS }],
    [/sourceKind is required/, { ...forInstallation(PLAIN), config: { prefix: '/app/' } }],
  ])('is refused with %s, but an upgrade is not (%#)', (reason, values) => {
    expect(() => render(values, 'install')).toThrow(reason);
    expect(render(values, 'upgrade')).not.toEqual([]);
  });

  test.each([
    { ...PLAIN, mode: 'replica', ...POLICY },
    { ...PLAIN, mode: 'mirror', ...PEER_TLS },
    { ...PLAIN, sourceKind: 'watch', config: { prefix: '/app/' } },
    { ...PLAIN, mode: 'replica', gateway: { only: true } },
  ])('is accepted (%#)', values => {
    expect(render(values, 'install')).not.toEqual([]);
  });

  test('may connect to endpoints at any port', () => {
    const values = { ...forInstallation(PLAIN), source: 'a:4001', destination: 'https://b' };
    const { ports } = find(render(values, 'install'), 'NetworkPolicy').spec.egress[1];
    expect(ports).toEqual([2379, 2380, 4001, 443].map(port => ({ port })));
  });
});

describe('the defaults', { tags: ['helm'] }, () => {
  test.each<[ClusterKind['values'], hours: number, compacts: boolean]>([
    [PLAIN, 6, true],
    [{ ...PLAIN, config: { 'on-nonempty': 'merge' } }, 6, false],
    [{ ...PLAIN, config: { 'check-interval': 0, 'compact-standby': false } }, 0, false],
    [CLUSTERS.watch.values, 6, true],
    [CLUSTERS.zookeeperQuorum.values, 0, true],
    [CLUSTERS.adopted.values, 24, false],
    [CLUSTERS.replica.values, 0, false],
  ])('check and compact as init would (%#)', (values, hours, compactStandby) => {
    const { config } = loadPod(podOf(render(values)));
    expect(config).toMatchObject({ checkInterval: hours * 3_600, compactStandby });
  });
});
