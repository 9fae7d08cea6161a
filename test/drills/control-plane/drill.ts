import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findProgram } from '../../kit/find-program.ts';
import type { Drill } from '../findings.ts';
import { missingKubernetesTools } from '../kubernetes-clients.ts';
import { prefixed, type Results } from './checks.ts';
import { type ControlPlane, startControlPlane } from './control-plane.ts';
import { deletedNamespace } from './deleted-namespace.ts';
import { earlyFailover, lateFailover } from './failover.ts';
import { buildClient } from './informer-client.ts';
import { plannedMove } from './planned-move.ts';
import { rehearsal } from './rehearsal.ts';
import { switchover } from './switchover.ts';

interface Scenario {
  readonly name: string;
  /** The standby loses its leader when the source has been silent for five times this long. */
  readonly sourceElectionTimeoutMs?: number;
  run(plane: ControlPlane, results: Results): Promise<void>;
}

/** Each scenario gets a new control plane. */
const SCENARIOS: readonly Scenario[] = [
  { name: 'deleted namespace', run: deletedNamespace },
  { name: 'rehearsal', run: rehearsal },
  { name: 'planned move', run: plannedMove },
  { name: 'early failover', run: earlyFailover, sourceElectionTimeoutMs: 10_000 },
  { name: 'late failover', run: lateFailover },
];

const ETCD_DEFAULT_ELECTION_TIMEOUT_MS = 1_000;

const apiServer = findProgram('KUBE_APISERVER_BIN', ['kube-apiserver']);
const controllerManager = findProgram('KUBE_CONTROLLER_MANAGER_BIN', ['kube-controller-manager']);

export const controlPlane: Drill = {
  name: 'control-plane',
  about:
    'replica mode under kube-apiserver and kube-controller-manager: undo, rehearsal, promotion, failovers',
  ...drillOf(SCENARIOS),
};

export const controlPlaneSwitchover: Drill = {
  name: 'control-plane-switchover',
  about: 'a switchover and back under kube-apiserver and kube-controller-manager',
  ...drillOf([{ name: 'switchover', run: switchover }]),
};

function drillOf(scenarios: readonly Scenario[]): Pick<Drill, 'missingTools' | 'run'> {
  return {
    missingTools: () => [
      ...(apiServer === undefined ? ['kube-apiserver'] : []),
      ...(controllerManager === undefined ? ['kube-controller-manager'] : []),
      ...missingKubernetesTools(),
    ],
    async run(options, findings) {
      if (apiServer === undefined || controllerManager === undefined) {
        throw new Error('kube-apiserver and kube-controller-manager must be on the PATH');
      }
      const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-control-plane-'));
      try {
        const programs = { apiServer, controllerManager, client: await buildClient(dir) };
        for (const scenario of scenarios) {
          const { name, sourceElectionTimeoutMs = ETCD_DEFAULT_ELECTION_TIMEOUT_MS } = scenario;
          await findings.part(name, async () => {
            await using resources = new AsyncDisposableStack();
            const plane = await startControlPlane(
              resources,
              programs,
              options,
              sourceElectionTimeoutMs,
            );
            await scenario.run(plane, prefixed(findings, name));
          });
        }
      } finally {
        rmSync(dir, { recursive: true, force: true });
      }
    },
  };
}
