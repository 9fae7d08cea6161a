import { readFileSync } from 'node:fs';
import type { IOptions } from 'etcd3';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { clientFlags, createEtcdPki, pairTls, tlsFlags } from '../../kit/etcd-pki.ts';
import { GatewayProcess } from '../../kit/gateway.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { Syncer } from '../../kit/syncer.ts';
import { sampledTo } from './samples.ts';

const ROOT = { username: 'root', password: 'soak' } as const;
const LOGIN = `${ROOT.username}:${ROOT.password}`;
const CHEAP_LOGINS = '--bcrypt-cost=4';
/** Logs in by its certificate, because etcd3 never closes the connection of a password login. */
const CLIENT_USER = 'kube-apiserver-etcd-client';

export type ProcessName = 'replica' | 'mirror' | 'gateway';

/** A primary of three members, a standby in each mode, and a gateway, all with mutual TLS and auth. */
export interface Deployment {
  readonly primary: EtcdCluster;
  readonly replica: ReplicaPair;
  readonly mirror: { readonly syncer: Syncer; readonly standby: EtcdCluster };
  readonly gateway: GatewayProcess;
  readonly credentials: NonNullable<IOptions['credentials']>;
  samplesFile(name: ProcessName): string;
}

export async function startDeployment(
  resources: AsyncDisposableStack,
  programs: EtcdBinaries,
  logMaxBytes: number,
): Promise<Deployment> {
  const folder = resources.use(new CertificateFolder());
  const samplesFile = (name: ProcessName): string => folder.path(`${name}.jsonl`);
  const pki = await createEtcdPki(folder, 'soak');
  const { tls, ctlFlags } = pairTls(pki, pki);
  const startCluster = async (size: number, flags: string[]): Promise<EtcdCluster> => {
    const cluster = resources.use(
      await EtcdCluster.start({ programs, size, flags, tls, ctlFlags }),
    );
    for (const command of [`user add ${LOGIN}`, 'user grant-role root root', 'auth enable'])
      await cluster.etcdctl(command.split(' '));
    cluster.ctlFlags = [...ctlFlags, `--user=${LOGIN}`];
    return cluster;
  };
  const primary = await startCluster(3, [CHEAP_LOGINS, '--max-learners=2']);
  await primary.etcdctl(['user', 'add', CLIENT_USER, '--no-password']);
  await primary.etcdctl(['user', 'grant-role', CLIENT_USER, 'root']);
  await primary.etcdctl(['put', '/keys/0', 'first']);
  const standby = await startCluster(1, [CHEAP_LOGINS]);

  const passwordFile = folder.write('password', ROOT.password);
  const access = ['source-', 'dest-'].flatMap(side => [
    ...clientFlags(side, pki.syncer),
    `--${side}user=${ROOT.username}`,
    `--${side}password-file=${passwordFile}`,
  ]);
  const sourceEndpoints = `--source-endpoints=${primary.endpoints}`;
  const syncerArgs = [
    ...access,
    ...tlsFlags('peer-', pki.syncer),
    '--source-max-learners=2',
    `--log-max-size=${logMaxBytes}`,
    // Longer than the run, so that the history grows until it reaches its size limit.
    '--history-retention=24h',
  ];

  const replica = resources.use(
    await ReplicaPair.start({
      programs,
      source: primary,
      isAdopted: true,
      standbyFlags: [CHEAP_LOGINS],
      tls,
      syncerArgs,
      syncerOptions: { scheme: 'https', machine: sampledTo(samplesFile('replica')) },
    }),
  );
  const syncer = resources.use(
    await Syncer.create(
      ['--join', sourceEndpoints, `--dest-endpoints=${standby.endpoints}`, ...syncerArgs],
      { scheme: 'https', machine: sampledTo(samplesFile('mirror')) },
    ),
  );
  for (const each of [replica.syncer, syncer]) {
    each.start();
    await each.caughtUp(120_000);
  }

  const gateway = resources.use(
    await GatewayProcess.startOn(sampledTo(samplesFile('gateway')), [
      '--mode=replica',
      sourceEndpoints,
      `--dest-endpoints=${replica.members.map(({ clientUrl }) => clientUrl)}`,
      ...access,
    ]),
  );
  await gateway.untilServing('source');

  const { ca, cert, key } = pki.apiServerClient;
  const credentials = {
    rootCertificate: readFileSync(ca),
    certChain: readFileSync(cert),
    privateKey: readFileSync(key),
  };
  return { primary, replica, mirror: { syncer, standby }, gateway, credentials, samplesFile };
}
