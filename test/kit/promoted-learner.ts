import { forEachKey } from './bulk.ts';
import type { EtcdCluster } from './cluster.ts';
import type { Syncer } from './syncer.ts';
import { until } from './until.ts';

interface LearnerSetup {
  readonly source: EtcdCluster;
  readonly syncer: Syncer;
}

/** etcd only promotes a learner that has 90% of the leader's entries, which is a matter of luck in a short log. */
export async function makePromotable({ source, syncer }: LearnerSetup): Promise<void> {
  await forEachKey({ endpoints: source.endpoints, from: 0, to: 300 }, client =>
    client.put('small').value('v').exec(),
  );
  await syncer.until(({ positions }) => (positions.durable ?? 0) > 300);
}

/** Promotes a running learner, as soon as the leader has its acknowledgements. */
export async function promoteLearner(setup: LearnerSetup): Promise<void> {
  const id = await memberId(setup);
  const promote = async () => Boolean(await setup.source.etcdctl(['member', 'promote', id]));
  await until(promote, 'the learner to be promoted');
}

/**
 * Promotes the learner to a voter and kills etcd-syncer before it learns of that. The source is
 * left without a quorum.
 */
export async function promoteLearnerAndKill({ source, syncer }: LearnerSetup): Promise<void> {
  await makePromotable({ source, syncer });
  const id = await memberId({ source, syncer });
  // The process may be stopped before it has acknowledged its entries.
  const promote = async (): Promise<boolean> => {
    syncer.signal('SIGSTOP');
    return await source.etcdctl(['member', 'promote', id]).then(Boolean, error => {
      syncer.signal('SIGCONT');
      throw error;
    });
  };
  await until(promote, 'the learner to be promoted');
  await syncer.kill('SIGKILL');
  await until(async () => !(await servesReads(source)), 'the source to lose its leader');
}

/** The learner's member ID, in hex. */
export async function memberId({ source, syncer }: LearnerSetup): Promise<string> {
  const list = await source.etcdctl(['member', 'list']);
  const line = list.split('\n').find(row => row.includes(syncer.peerUrl));
  const id = line?.split(',')[0]?.trim();
  if (id === undefined) throw new Error(`the learner is not in the member list: ${list}`);
  return id;
}

async function servesReads(source: EtcdCluster): Promise<boolean> {
  return await source.etcdctl(['get', 'a', '--command-timeout=1s']).then(
    () => true,
    () => false,
  );
}
