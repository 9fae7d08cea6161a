import { expect, test } from 'vitest';
import { modeOf } from '../../src/cli/modes.ts';
import { refuseUnsafeOptions } from '../../src/config/applicability.ts';
import { optionWarnings } from '../../src/config/warnings.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { CLUSTERS } from './chart-values.ts';
import { readText } from './files.ts';
import { render } from './helm.ts';
import { loadPod, type Pod, podOf } from './helm-pod.ts';

/*
 * The program validates a stored copy of each rendered configuration, so this check also runs where helm is missing. With helm, the
 * copy is compared with the chart. Update it with `npx vitest run test/deploy/helm-validation.test.ts --update`.
 */
const STORED = 'helm-pods.golden.json';

const EXPECTED = {
  plain: { source: 'raft', mode: 'mirror', ha: true },
  secrets: { source: 'raft', mode: 'mirror', ha: true },
  certManager: { source: 'raft', mode: 'mirror', ha: true },
  watch: { source: 'watch', mode: 'mirror', ha: true },
  zookeeperQuorum: { source: 'zookeeper', ensemble: ['zk1:2888', 'zk2:2889'], ha: true },
  zookeeperClient: { source: 'zookeeper', ensemble: [], ha: false },
  adopted: { mode: 'replica', ha: true, managesStandby: true, derivesVirtualUrls: true },
  adoptedHa: { mode: 'replica', ha: true, managesStandby: true, derivesVirtualUrls: true },
  replica: { source: 'raft', mode: 'replica', ha: false },
  replicaHa: { source: 'raft', mode: 'replica', ha: true },
  replicaHaSwitchover: { source: 'raft', mode: 'replica', ha: true },
  replicaTls: { source: 'raft', mode: 'replica', ha: false, forwardWrites: true },
} satisfies Record<keyof typeof CLUSTERS, unknown>;

test.each(Object.entries(EXPECTED))(
  '%s: the program accepts it without a warning',
  async (kind, expected) => {
    const pod: Pod = JSON.parse(readText(`test/deploy/${STORED}`))[kind];
    // Validation reads certificates, so real files replace the mounted secrets.
    using folder = new CertificateFolder();
    const authority = await Authority.create('chart');
    const ca = folder.write('ca.crt', authority.pem);
    const { cert, key } = await folder.issue(authority, 'tls', { name: 'etcd-syncer' });
    const file = pod.file.map(line =>
      line
        .replace(/\S+\/ca\.crt$/, ca)
        .replace(/\S+\/tls\.crt$/, cert)
        .replace(/\S+\/tls\.key$/, key),
    );
    const loaded = loadPod({ ...pod, file });
    const { config, environment } = loaded;

    expect(config).toMatchObject(expected);
    // The same steps as `run`. The first three throw on an invalid configuration.
    refuseUnsafeOptions(loaded);
    modeOf(config).validateOptions(config);
    await modeOf(config).validateFiles(config, environment);
    expect(optionWarnings(loaded, environment)).toEqual([]);
  },
);

test('the stored configurations match what the chart renders', { tags: ['helm'] }, async () => {
  const pods = Object.entries(CLUSTERS).map(([kind, { values }]) => [kind, podOf(render(values))]);
  await expect(`${JSON.stringify(Object.fromEntries(pods), null, 2)}\n`).toMatchFileSnapshot(
    STORED,
  );
});
