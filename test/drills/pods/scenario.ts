import { prefixed } from '../control-plane/checks.ts';
import type { DrillOptions, Findings } from '../findings.ts';
import type { Cluster } from './cluster.ts';
import { EtcdSet } from './etcd-set.ts';
import * as gateways from './gateways.ts';
import { Namespace } from './namespace.ts';
import { RELEASE_SELECTOR, Release } from './release.ts';
import * as steps from './steps.ts';

export interface Scenario {
  readonly name: string;
  readonly mode: steps.Pair['mode'];
  /** Mutual TLS on every port, and how etcd-syncer's certificate names its pods. */
  readonly tls: 'none' | 'names' | 'wildcard';
  readonly steps: Readonly<Record<string, steps.Step>>;
}

const OPERATIONS = {
  'deleted pod': steps.deletedPod,
  rehearsal: steps.rehearsal,
  failover: steps.failover,
  failback: steps.failback,
  undo: steps.undo,
};

const NEW_INSTALLATION = {
  install: steps.install,
  ...OPERATIONS,
  maintenance: steps.maintenance,
  uninstall: steps.uninstall,
};

const UPGRADE = {
  install: steps.installPrevious,
  upgrade: steps.upgrade,
  ...OPERATIONS,
  'standby only': steps.standbyOnly,
};

const WITH_GATEWAYS = {
  install: steps.install,
  'enable gateways': gateways.enable,
  'rolling update': gateways.rollingUpdate,
  failover: steps.failover,
  'gateways follow': gateways.followFailover,
  'rolling update without the source': gateways.rollingUpdateWithoutSource,
};

export const SCENARIOS: readonly Scenario[] = [
  { name: 'mirror-new', mode: 'mirror', tls: 'wildcard', steps: NEW_INSTALLATION },
  { name: 'mirror-upgraded', mode: 'mirror', tls: 'none', steps: UPGRADE },
  { name: 'mirror-gateways', mode: 'mirror', tls: 'names', steps: WITH_GATEWAYS },
  { name: 'replica-new', mode: 'replica', tls: 'names', steps: NEW_INSTALLATION },
  { name: 'replica-upgraded', mode: 'replica', tls: 'none', steps: UPGRADE },
];

/** Takes the steps with two new etcd clusters. Each builds on the last, so an error ends the scenario. */
export async function runScenario(
  cluster: Cluster,
  scenario: Scenario,
  builds: Pick<steps.Pair, 'current' | 'previous'>,
  options: Pick<DrillOptions, 'source' | 'destination'>,
  findings: Findings,
): Promise<void> {
  await using namespace = await Namespace.create(cluster, scenario.name, scenario.tls !== 'none');
  const [primary, standby] = await Promise.all([
    EtcdSet.create(namespace, 'source', options.source),
    EtcdSet.create(namespace, 'standby', options.destination),
  ]);
  const release = new Release(namespace, scenario.tls === 'wildcard');
  const pair = { mode: scenario.mode, namespace, release, primary, standby, ...builds };
  for (const [name, step] of Object.entries(scenario.steps)) {
    console.error(`    ${name}`);
    const results = prefixed(findings, `${scenario.name}: ${name}`);
    const startedMs = performance.now();
    try {
      await step(pair, results);
    } catch (error) {
      console.error(await namespace.describe(RELEASE_SELECTOR));
      throw error;
    }
    results.none('restarted containers', await release.restarts());
    results.figure('seconds', Math.round((performance.now() - startedMs) / 1_000));
  }
}
