import { describe, expect, test } from 'vitest';
import { refuseUnsafeOptions } from '../../src/config/applicability.ts';
import { configurationOf } from '../../src/config/configuration.ts';
import { configWarnings } from '../../src/config/warnings.ts';
import { CLUSTERS, MEMBERS } from './chart-values.ts';
import { containerOf, find, notesOf, render } from './helm.ts';
import { loadPod, podOf } from './helm-pod.ts';

const recipients = ['age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p'];
const archive = { url: 's3://backups/prod', recipients };
const ALONE = { source: 'http://10.0.0.1:2379', networkPolicy: { members: MEMBERS }, archive };

function egressOf(values: object): number[] {
  const [, { ports }] = find(render(values), 'NetworkPolicy').spec.egress;
  return ports.map(({ port }: { port: number }) => port);
}

describe('an archive in the chart', { tags: ['helm'] }, () => {
  test.each([
    ['archive', ALONE],
    ['archive-watch', { ...ALONE, sourceKind: 'watch' }],
    ['raft', { ...ALONE, ...CLUSTERS.plain.values, mode: 'mirror' }],
    ['replica', { ...ALONE, ...CLUSTERS.plain.values, mode: 'replica' }],
  ])('gives the configuration %s, in which every option applies', (configuration, values) => {
    const loaded = loadPod(podOf(render(values, 'install')));
    refuseUnsafeOptions(loaded);
    expect(configurationOf(loaded.config)).toBe(configuration);
    expect(loaded.config).toMatchObject({ archive: archive.url, archiveRecipient: recipients });
    const warnings = configWarnings(loaded, loaded.environment).map(({ text }) => text);
    expect(warnings.filter(text => text.includes('no effect'))).toEqual([]);
  });

  test("takes credentials from a Secret, and may reach the store's port", () => {
    const store = { endpoint: 'https://minio:9000', credentialsSecret: 'store' };
    const values = { ...ALONE, archive: { ...archive, ...store } };
    expect(containerOf(render(values))).toHaveProperty('envFrom', [
      { secretRef: { name: 'store' } },
    ]);
    expect(loadPod(podOf(render(values))).config.archiveEndpoint).toBe(store.endpoint);
    expect(egressOf(values)).toEqual([2379, 2380, 9000]);
  });

  test('takes a role through the service account', () => {
    const serviceAccountAnnotations = { 'eks.amazonaws.com/role-arn': 'role' };
    const values = { ...ALONE, archive: { ...archive, serviceAccountAnnotations } };
    const { metadata } = find(render(values), 'ServiceAccount');
    expect(metadata).toHaveProperty('annotations', serviceAccountAnnotations);
    expect(egressOf(values)).toEqual([2379, 2380, 443, 80]);
  });

  test('mounts a volume as its folder', () => {
    const all = render({ ...ALONE, archive: { recipients, volumeClaim: 'nfs' } });
    const mountPath = loadPod(podOf(all)).config.archive;
    expect(containerOf(all).volumeMounts).toContainEqual({ name: 'archive', mountPath });
    expect(find(all, 'StatefulSet').spec.template.spec.volumes).toContainEqual({
      name: 'archive',
      persistentVolumeClaim: { claimName: 'nfs' },
    });
  });

  test('has notes without a standby', () => {
    const notes = notesOf(ALONE);
    expect(notes).toContain('archives http://10.0.0.1:2379 to s3://backups/prod');
    expect(notes).toContain('check --archive-identity');
    expect(notes).not.toMatch(/failover|promotion|both sides/);
  });

  test.each([
    [{ archive: { url: archive.url } }, 'archive.recipients is required'],
    [{ archive: { recipients }, destination: 'http://b:2379' }, 'archive.url or'],
    [{ archive: { ...archive, volumeClaim: 'nfs' } }, 'set only one'],
    [{ config: { archive: '/data/archive' } }, 'names a folder'],
    [{ historyRetention: '0' }, 'cannot be 0'],
    [{ sourceKind: 'zookeeper' }, 'need an etcd source'],
    [{ mode: 'mirror' }, 'destination is required'],
    [{ replicas: 2 }, 'need a standby'],
    [{ gateway: { enabled: true } }, 'need a standby'],
  ])('refuses %j', (values, message) => {
    expect(() => render({ ...ALONE, ...values })).toThrow(message);
  });
});
