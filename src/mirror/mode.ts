import { stageNameOf } from '../checkpoint/stage.ts';
import {
  requireClientFiles,
  requireEndpoints,
  requireListenerCertificates,
  requireMirrorOptions,
} from '../config/required.ts';
import type { ModeDefinition } from '../modes/definition.ts';
import { inCurrentDirection } from './failback/reverse-options.ts';

/** Mirror mode writes the source's keys to the destination as an ordinary client. */
export const mirror: ModeDefinition = {
  operatesWithoutService: true,

  validateOptions(config) {
    requireMirrorOptions(config);
    requireListenerCertificates(config);
  },

  validateFiles: (config, environment) => requireClientFiles('dest', config, environment),

  async *preflight(options) {
    const { mirrorPreflight } = await import('./preflight/preflight.ts');
    const { sourceOf } = await import('./sources/sources.ts');
    const config = await inCurrentDirection(options.config);
    yield* mirrorPreflight({ ...options, config }, sourceOf(config));
  },

  async loadService() {
    const { MirrorMode } = await import('./mirror-mode.ts');
    const { sourceOf } = await import('./sources/sources.ts');
    return context => new MirrorMode(context, sourceOf(context.config));
  },

  inCurrentDirection: async ({ config }) =>
    config.mode === 'mirror' ? await inCurrentDirection(config) : config,

  async readPair(context, signal) {
    const { readMirrorPair } = await import('./promote/standby-only/read-pair.ts');
    return await readMirrorPair(context, signal);
  },

  async findStandby(context) {
    const { towardsStandby } = await import('./promote/standby-only/find-standby.ts');
    return await towardsStandby({ ...context, config: await inCurrentDirection(context.config) });
  },

  async checkStandbyAccess(context) {
    const { checkMirrorStandbyAccess } = await import('./promote/standby-only/preflight.ts');
    return await checkMirrorStandbyAccess(context);
  },

  async completeConfig(context) {
    const { sourceOf } = await import('./sources/sources.ts');
    return (await sourceOf(context.config).complete?.(context)) ?? context.config;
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

  async isRehearsing(config, standby) {
    const { isStandbyRehearsing } = await import('./pair-state.ts');
    return await isStandbyRehearsing(config, standby);
  },

  async findPrimary(config, answers) {
    const { findPrimary } = await import('./pair-state.ts');
    return findPrimary(config, answers);
  },

  async findActiveInstance(context) {
    const { findActiveInstance } = await import('./sources/raft/ha/remove-shared-learner.ts');
    return await findActiveInstance(context);
  },

  async removeSharedLearner(context) {
    const { removeSharedLearner } = await import('./sources/raft/ha/remove-shared-learner.ts');
    return await removeSharedLearner(context);
  },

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
};
