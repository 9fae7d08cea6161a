import { expect, test } from 'vitest';
import { hasKubernetesKeys } from '../../src/client-apps/kubernetes.ts';
import { keyFilterOf } from '../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../src/config/load.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';

test.each<[string, string, GivenFlags, boolean]>([
  ['/registry/services/web/1', '{"Addr":"10.0.0.1:80"}', {}, false],
  ['/registry/namespaces/default', '', {}, true],
  ['/registry/pods/a', 'k8s\0', {}, true],
  ['/registry/example.com/a', '{"kind":"Cart","apiVersion":"example.com/v1"}', {}, true],
  ['/manifests/a', '{"apiVersion":"v1"}', {}, false],
  ['/copy/a', '{"apiVersion":"v1"}', { prefix: '/registry/carts/', destPrefix: '/copy/' }, true],
  ['/custom/secrets/a', 'k8s:enc:aescbc:v1:', {}, true],
  ['compact_rev_key', '7', {}, true],
  ['compact_rev_key', '7', { excludePrefix: '/registry/' }, false],
])("%s = %j with %j is Kubernetes' data: %s", async (name, value, flags, expected) => {
  const stored = { key: Buffer.from(name), value: Buffer.from(value) };
  const client = {
    range: async ({ key }: { key: Buffer }) => ({ kvs: stored.key.equals(key) ? [stored] : [] }),
    firstInRange: async () => stored,
  } as unknown as EtcdClient;
  expect(await hasKubernetesKeys(client, keyFilterOf(loadConfig(flags, {})))).toBe(expected);
});
