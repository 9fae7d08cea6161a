import { loadTlsFiles } from '../base/tls/tls-files.ts';
import { standbyFilesOf } from '../config/load.ts';
import {
  requireClientFiles,
  requireListenerCertificates,
  requireReplicaOptions,
} from '../config/required.ts';
import { overlap } from '../etcd/client/endpoint-url.ts';
import type { ModeDefinition } from '../modes/definition.ts';
import { lazy } from '../modes/lazy.ts';
import { lacksAccess } from '../storage/data-dir/stored-direction.ts';
import { readKnownClusters, withStoredDirection } from './records/direction.ts';
import { isAtEndpoints } from './records/known-clusters.ts';

/** In replica mode, etcd-syncer is the raft leader of the standby, and feeds it the source's log. */
export const replica: ModeDefinition = {
  operatesWithoutService: false,

  validateOptions(config) {
    requireReplicaOptions(config);
    requireListenerCertificates(config);
  },

  async validateFiles(config, environment) {
    if (config.managesStandby) await requireClientFiles('dest', config, environment);
    await loadTlsFiles(standbyFilesOf(config));
  },

  async *preflight(options) {
    const { replicaPreflight } = await import('./replica-checks.ts');
    yield* replicaPreflight(options);
  },

  async loadService() {
    const { ReplicaMode } = await import('./replica-mode.ts');
    return context => new ReplicaMode(context);
  },

  async inCurrentDirection({ config, logger }) {
    try {
      return await withStoredDirection(config);
    } catch (error) {
      if (!lacksAccess(error)) throw error;
      if (config.mode === 'replica') {
        const text = `${error.message}; assuming that no switchover has swapped the clusters' roles`;
        logger.warn({ code: error.code }, text);
      }
      return config;
    }
  },

  readPair: lazy(() => import('./standby-only/read-pair.ts'), 'readReplicaPair'),

  async findStandby(context, isNamed) {
    const { towardsReplicaStandby } = await import('./standby-only/find-standby.ts');
    const { asStandby } = await import('./standby-only/read-pair.ts');
    if (!isNamed) return await towardsReplicaStandby(context, 'promotion');
    // Each cluster keeps its certificates, whichever flag names it.
    const { config } = context;
    const isSource = overlap(config.standbyPeers, config.sourcePeers);
    return isSource
      ? { ...asStandby(config, 'source'), standbyPeers: config.standbyPeers }
      : config;
  },

  checkStandbyAccess: lazy(
    () => import('./standby-only/access-checks.ts'),
    'checkReplicaStandbyAccess',
  ),

  promotion: {
    losslessAlternative: standby => `run \`etcd-syncer switchover --to=${standby}\` instead`,
    async fromStandby(context, request, options) {
      const { ReplicaStandbyPromotion } = await import('./standby-only/standby-promotion.ts');
      return new ReplicaStandbyPromotion(context, request, options);
    },
  },

  openStandby: lazy(() => import('./observe/standby-client.ts'), 'openStandby'),

  async openPair(context) {
    const { PairAccess } = await import('../clusters/primary/pair-access.ts');
    const { openStandbyClient } = await import('./observe/standby-client.ts');
    return new PairAccess(context, openStandbyClient);
  },

  isRehearsing: lazy(() => import('./pair-state.ts'), 'isStandbyRehearsing'),
  readRoleRecords: lazy(() => import('./pair-state.ts'), 'readRoleRecords'),
  findPrimary: lazy(() => import('./pair-state.ts'), 'findPrimary'),
  findActiveInstance: lazy(() => import('./adopt/leading-instance.ts'), 'findLeadingInstance'),

  async readStoredState(dataDir) {
    const { STATES } = await import('./core/state-table.ts');
    const { readStoredState } = await import('./records/stored-state.ts');
    return { state: await readStoredState(dataDir.root), usual: STATES.active };
  },

  recordsRehearsal: lazy(() => import('./records/stored-state.ts'), 'recordsRehearsal'),

  async readOpenRevision(dataDir) {
    const { readPromotionFacts } = await import('./records/promotion-facts.ts');
    const { openRevision, commonRevision } = await readPromotionFacts(dataDir);
    return openRevision ?? commonRevision;
  },

  async knownStandbyId(config) {
    const { standby } = await readKnownClusters(config);
    return standby && isAtEndpoints(standby, config.destEndpoints) ? standby.clusterId : undefined;
  },

  async loadAlignment() {
    const { alignEqualRevisions } = await import('./readiness/equal-revisions.ts');
    return alignEqualRevisions;
  },

  commands: {
    adopt: lazy(() => import('./adopt/adopt.ts'), 'adoptDestination'),
    release: lazy(() => import('./standby-only/release.ts'), 'releaseSource'),
    'leave --release-standby': lazy(() => import('./adopt/release-standby.ts'), 'releaseStandby'),
    'check --yes': lazy(() => import('./readiness/equal-hashes.ts'), 'compareHashes'),
  },

  whyNot: {
    bootstrap:
      'with --mode=replica, `run` seeds the standby and compares hashes itself, and `adopt --overwrite` starts again after the primary was restored or rebuilt',
    lift: "in replica mode the standby already has the primary's revisions",
    'check --repair': 'to repair a member in replica mode, start it with an empty data directory',
  },
};
