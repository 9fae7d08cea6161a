// Steps for the chart's gateways. The application is etcdctl in a pod, which dials the gateways' Service.
import type { GatewayStatus } from '../../../src/gateway/status.ts';
import type { Results } from '../control-plane/checks.ts';
import { converge } from '../control-plane/compare.ts';
import { type EtcdSet, PREFIX } from './etcd-set.ts';
import { GATEWAY_PODS, GATEWAYS, gatewayHost } from './release.ts';
import { type Pair, type Step, writeDuring } from './steps.ts';

const WATCH_OUTPUT = '/tmp/watch';

export const enable: Step = async (pair, results) => {
  const { namespace, release, current } = pair;
  await namespace.cluster.addVolumes(GATEWAY_PODS.length);
  // With the default request, a node of two cores has no room for the second gateway.
  const notes = await release.upgrade(current, 'gateway.enabled=true,gateway.cpu=50m');
  await release.untilRolledOut(GATEWAYS);
  const address = `${gatewayHost(namespace)}:2379`;
  results.check("the notes name the gateways' address", notes.includes(address), address);
  const verdicts = await converge(async () =>
    (await statuses(pair)).flatMap(({ verdict, gateway }) =>
      verdict.state === 'good' ? [] : [`${verdict.text} ${gateway.problems.join('; ')}`],
    ),
  );
  results.none('problems of the gateways', verdicts);
};

export const rollingUpdate: Step = (pair, results) => update(pair, pair.primary, results);

export const followFailover: Step = async (pair, results) => {
  const strays = await converge(async () =>
    (await statuses(pair)).flatMap(({ verdict, gateway }) =>
      gateway.serving === 'destination' ? [] : [verdict.text],
    ),
  );
  results.none('gateways that do not serve the promoted cluster', strays);
  const key = `${PREFIX}followed`;
  await inPod(pair, ...etcdctl(pair, 'put', key, key));
  results.check('a write arrives at that cluster', key in (await pair.standby.keys()), key);
};

/** The new pods cannot even resolve the source's names. */
export const rollingUpdateWithoutSource: Step = (pair, results) =>
  update(pair, pair.standby, results);

/** Changes an option of the gateways, while one client writes and another keeps a watch open. */
async function update(pair: Pair, primary: EtcdSet, results: Results): Promise<void> {
  const { release, current } = pair;
  const limit = ((await statuses(pair))[0]?.gateway.connections.limit ?? 0) - 1;
  const { header } = JSON.parse(await primary.etcdctl('get', PREFIX, '-w', 'json'));
  const watch = etcdctl(pair, 'watch', '--prefix', PREFIX, `--rev=${header.revision}`);
  const pid = await inPod(pair, 'sh', '-c', `"$@" >${WATCH_OUTPUT} 2>&1 & echo $!`, 'sh', ...watch);

  const { acknowledged, failures } = await writeDuring(
    key => inPod(pair, ...etcdctl(pair, 'put', key, key)),
    async () => {
      await release.upgrade(current, `gateway.config.max-connections=${limit}`);
      await release.untilRolledOut(GATEWAYS);
    },
  );

  const limits = (await statuses(pair)).map(({ gateway }) => gateway.connections.limit);
  results.check(
    "the pods' new option",
    limits.every(each => each === limit),
    limits.join(', '),
  );
  results.check('acknowledged writes', acknowledged.length > 0, acknowledged.length);
  results.none('failed writes', failures);
  const stored = await primary.keys();
  results.none(
    'writes missing at the primary',
    acknowledged.filter(key => !(key in stored)),
  );
  const missed = await converge(async () => {
    const seen = await inPod(pair, 'cat', WATCH_OUTPUT);
    return acknowledged.filter(key => !seen.includes(key));
  });
  results.none('writes that the watch has missed', missed);
  await inPod(pair, 'sh', '-c', `kill ${pid.trim()}`);
}

function statuses({ release }: Pair): Promise<GatewayStatus[]> {
  return Promise.all(
    GATEWAY_PODS.map(async pod => JSON.parse(await release.exec(pod, 'status', '--json'))),
  );
}

/** The standby's pods have etcdctl and a client certificate, and outlast the source. */
function inPod({ namespace, standby }: Pair, ...command: readonly string[]): Promise<string> {
  return namespace.kubectl('exec', `${standby.name}-0`, '--', ...command);
}

function etcdctl({ namespace, standby }: Pair, ...args: readonly string[]): string[] {
  return [...standby.etcdctlInPod(gatewayHost(namespace)), '--dial-timeout=5s', ...args];
}
