import { admitIn } from '../base/errors/state-table.ts';
import { stageNameOf } from '../checkpoint/stage.ts';
import type { Config } from '../config/options.ts';
import {
  requireClientFiles,
  requireEndpoints,
  requireListenerCertificates,
  requireMirrorConfig,
  requireMirrorOptions,
} from '../config/required.ts';
import type { ModeDefinition } from '../modes/definition.ts';
import { lazy } from '../modes/lazy.ts';
import type { ModeContext } from '../server/mode.ts';
import { inCurrentDirection } from './failback/reverse-options.ts';
import type { MirrorMode } from './mirror-mode.ts';
import type { DriverOptions, Source } from './source-api/source.ts';

const sharedLearner = () => import('./sources/raft/ha/remove-shared-learner.ts');

/** Mirror mode writes the source's keys to the destination as an ordinary client. */
export const mirror: ModeDefinition = {
  operatesWithoutService: true,

  validateOptions(config) {
    requireMirrorOptions(config);
    requireListenerCertificates(config);
  },

  validateFiles: (config, environment) => requireClientFiles('dest', config, environment),

  async *preflight(options) {
    const { mirrorPreflight } = await import('./preflight/mirror-checks.ts');
    const config = await inCurrentDirection(options.config);
    yield* mirrorPreflight({ ...options, config }, await loadSource(config));
  },

  loadService,
  inCurrentDirection: async ({ config }) =>
    config.mode === 'mirror' ? await inCurrentDirection(config) : config,

  readPair: lazy(() => import('./promote/standby-only/read-pair.ts'), 'readMirrorPair'),

  async findStandby(context) {
    const { towardsStandby } = await import('./promote/standby-only/find-standby.ts');
    return await towardsStandby({ ...context, config: await inCurrentDirection(context.config) });
  },

  checkStandbyAccess: lazy(
    () => import('./promote/standby-only/access-checks.ts'),
    'checkMirrorStandbyAccess',
  ),

  promotion: {
    losslessAlternative: () => 'stop its clients, and run `etcd-syncer promote` instead',
    async loadService(config, request) {
      await requireMirrorConfig(config, process.env);
      const createMode = await loadService();
      return context => {
        const mode = createMode(context);
        mode.promoteAtStart(request);
        return mode;
      };
    },
    async fromStandby(context, request, options) {
      const { StandbyOnlyPromotion } = await import('./promote/standby-only/promotion.ts');
      return new StandbyOnlyPromotion(context, request, options);
    },
  },

  async completeConfig(context) {
    if (context.config.source !== 'watch') return context.config;
    const { resolveAutoPrefixes } = await import('./sources/watch/auto-prefixes.ts');
    return await resolveAutoPrefixes(context);
  },

  async openStandby(context) {
    requireEndpoints('dest', context.config);
    const { destinationCluster } = await import('../clusters/cluster.ts');
    const client = await destinationCluster(context).connect();
    return { client, [Symbol.dispose]: () => client.close() };
  },

  async openPair(context) {
    const { PairAccess } = await import('../clusters/primary/pair-access.ts');
    return new PairAccess(context);
  },

  isRehearsing: lazy(() => import('./pair-state.ts'), 'isStandbyRehearsing'),
  findPrimary: lazy(() => import('./pair-state.ts'), 'findPrimary'),
  findActiveInstance: lazy(sharedLearner, 'findActiveInstance'),
  removeSharedLearner: lazy(sharedLearner, 'removeSharedLearner'),

  async readStoredState(dataDir) {
    const { STATES } = await import('./guards/state-table.ts');
    const { localRehearsal } = await import('./rehearsal/local-record.ts');
    const rehearsal = await localRehearsal(dataDir).read();
    const usual = STATES.replicating;
    return { state: rehearsal ? STATES[stageNameOf(rehearsal.checkpoint)] : usual, usual };
  },

  async recordsRehearsal(dataDir) {
    const { localRehearsal } = await import('./rehearsal/local-record.ts');
    return (await localRehearsal(dataDir).read()) !== undefined;
  },

  commands: {
    bootstrap: {
      async fromSnapshot(options) {
        const { Bootstrap } = await import('./bootstrap/bootstrap.ts');
        const { identify } = await loadSource(options.config);
        return new Bootstrap({ ...options, identify });
      },
      async buildStandby(options) {
        const { NewStandby } = await import('./bootstrap/new-standby.ts');
        const { identify } = await loadSource(options.config);
        return new NewStandby({ ...options, identify });
      },
      loadService: snapshotOut => loadService({ snapshotOut }),
    },

    lift: lazy(() => import('./lift.ts'), 'planLift'),

    async auth(dataDir, active) {
      const { heldAt } = await import('./ha/held-auth-routes.ts');
      const { HeldAuthFiles } = await import('./writer/auth/held-auth.ts');
      return active === undefined ? new HeldAuthFiles(dataDir.heldAuth) : await heldAt(active);
    },

    async 'check --repair'(config, standby) {
      const { STATES } = await import('./guards/state-table.ts');
      if (await mirror.isRehearsing(config, standby)) admitIn(STATES.rehearsing, 'check --repair');
    },

    'check --snapshot': {
      identifySource: async context => await (await loadSource(context.config)).identify(context),
      async withSnapshot(path, options, use) {
        const { withSnapshot } = await import('./check/load-snapshot.ts');
        return await withSnapshot(path, options, use);
      },
    },

    '--source=zookeeper': {
      check: lazy(() => import('./sources/zookeeper/check/ensemble-check.ts'), 'checkWithEnsemble'),
      async openProbed(config, logger) {
        const { openEnsembleAccess } = await import('./sources/zookeeper/check/ensemble-access.ts');
        const { ProbedEnsemble } = await import('./sources/zookeeper/check/probed-ensemble.ts');
        // An interrupted probe must still delete its nodes, so this signal never aborts.
        const access = await openEnsembleAccess(config, logger, new AbortController().signal);
        const probed = new ProbedEnsemble(access.connect);
        return { probed, [Symbol.dispose]: () => access[Symbol.dispose]() };
      },
      deleteCopy: lazy(() => import('./delete-copy.ts'), 'deleteCopy'),
    },
  },

  whyNot: { 'leave --release-standby': 'a mirror is an ordinary cluster already' },
};

async function loadService(options?: DriverOptions): Promise<(context: ModeContext) => MirrorMode> {
  const { MirrorMode } = await import('./mirror-mode.ts');
  const { sourceOf } = await import('./sources/sources.ts');
  return context => new MirrorMode(context, sourceOf(context.config), options);
}

async function loadSource(config: Config): Promise<Source> {
  const { sourceOf } = await import('./sources/sources.ts');
  return sourceOf(config);
}
