// @module-tag ci

import { describe, expect, test } from 'vitest';
import { CLUSTERS, MEMBERS, STANDBY_MEMBERS } from './chart-values.ts';
import { find, notesOf, render } from './helm.ts';
import { loadPod, podOf } from './helm-pod.ts';

const { values } = CLUSTERS.replicaHaSwitchover;

/** The switchover URLs that the program advertises in one pod. */
function advertisedBy(ordinal: number, more: object = {}): readonly string[] {
  const pod = podOf(render({ ...values, ...more }), ordinal);
  return loadPod(pod).config.switchoverAdvertisePeerUrls;
}

function urlsOf(ordinal: number, domain = 'switchover.example', ports = [2580, 2581]): string[] {
  return ports.map(port => `https://east-etcd-syncer-${ordinal}.${domain}:${port}`);
}

describe('switchovers with several pods', { tags: ['helm'] }, () => {
  test('each pod advertises its own URLs, and the notes list them all', () => {
    expect([advertisedBy(0), advertisedBy(1)]).toEqual([urlsOf(0), urlsOf(1)]);
    expect(notesOf(values)).toContain(`:\n\n  ${[...urlsOf(0), ...urlsOf(1)].join('\n  ')}\n\n`);
  });

  test.each([
    [2, 1, 1],
    [3, 3, 2],
    [4, 3, 1],
    [2, 5, 3],
  ])('%i pods and %i source members need %i ports per pod', (replicas, sourceMembers, ports) => {
    expect(advertisedBy(1, { replicas, switchover: { sourceMembers } })).toHaveLength(ports);
  });

  test("the host defaults to `advertise`, then to the pod's DNS name", () => {
    const switchover = { sourceMembers: 3 };
    expect(advertisedBy(1, { switchover })).toEqual(urlsOf(1, 'learner.example'));
    expect(advertisedBy(1, { switchover, advertise: '' })).toEqual(
      urlsOf(1, 'east-etcd-syncer-peer.standby.svc'),
    );
  });

  test('listen URLs under `config` are advertised per pod too', () => {
    const config = { 'switchover-listen-peer-urls': 'https://0.0.0.0:3000' };
    expect(advertisedBy(1, { switchover: {}, config })).toEqual(
      urlsOf(1, 'learner.example', [3000]),
    );
  });

  test.each([{ replicas: 0 }, { replicas: 1 }, { replicas: 1, config: { ha: true } }])(
    'with %j, the first pod has all n + 1 URLs',
    more => {
      expect(advertisedBy(0, more)).toEqual(urlsOf(0, undefined, [2580, 2581, 2582, 2583]));
    },
  );

  test("each pod's load balancer serves the ports, and no shared Service does", () => {
    const serving = render(values).filter(
      ({ kind, spec }) =>
        kind === 'Service' && spec.ports.some(({ port }: { port: number }) => port === 2580),
    );
    expect(serving.map(({ spec }) => spec.selector['statefulset.kubernetes.io/pod-name'])).toEqual([
      'east-etcd-syncer-0',
      'east-etcd-syncer-1',
    ]);
  });

  test('the source and the pods reach the switchover ports, and the standby reaches the learner', () => {
    const { ingress, podSelector } = find(render(values), 'NetworkPolicy').spec;
    expect(ingress.slice(2, 4)).toEqual([
      {
        ports: [{ port: 'switchover-0' }, { port: 'switchover-1' }],
        from: [...MEMBERS, { podSelector }],
      },
      { ports: [{ port: 'peer' }], from: STANDBY_MEMBERS },
    ]);
  });

  test.each([
    ['peer', 'switchover.example'],
    ['standby-peer', 'learner.example'],
  ])('the %s certificate names every pod under %s', (side, domain) => {
    expect(find(render(values), 'Certificate', `east-etcd-syncer-${side}`).spec.dnsNames).toEqual(
      expect.arrayContaining([`east-etcd-syncer-0.${domain}`, `east-etcd-syncer-1.${domain}`]),
    );
  });

  test.each([
    [
      { switchover: { sourceMembers: 3, loadBalancer: { enabled: true } } },
      /switchover.loadBalancer: .* Use `loadBalancer`/,
    ],
    [{ switchover: { sourceMembers: 3, advertise: 'a' } }, /switchover.advertise: .* Put \$\(POD/],
    [{ switchover: { sourceMembers: 3 }, advertise: 'a' }, /or in `advertise`/],
    [{ switchover: { advertise: '$(POD_NAME).a' } }, /sourceMembers is required/],
    [{ switchover: { sourceMembers: 1 }, replicas: 3 }, /at most 2 pods, .* the source/],
    [{ standby: { peers: 'https://s0:2380' }, replicas: 3 }, /at most 2 pods, .* the standby/],
    [{ config: { 'switchover-listen-peer-urls': 'https://0.0.0.0:1' } }, /one URL more/],
    [{ config: { 'switchover-advertise-peer-urls': 'https://a:1' } }, /Use switchover.advertise/],
  ])('%j is rejected', (more, reason) => {
    expect(() => render({ ...values, ...more })).toThrow(reason);
  });
});
