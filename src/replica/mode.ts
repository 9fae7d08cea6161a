import { loadTlsFiles } from '../base/tls/tls-files.ts';
import { standbyFilesOf } from '../config/load.ts';
import {
  requireClientFiles,
  requireListenerCertificates,
  requireReplicaOptions,
} from '../config/required.ts';
import type { ModeDefinition } from '../modes/definition.ts';
import { lacksAccess } from '../storage/data-dir/stored-direction.ts';
import { withStoredDirection } from './records/direction.ts';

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
    const { replicaPreflight } = await import('./preflight.ts');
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

  async readPair(context, signal) {
    const { readReplicaPair } = await import('./recovery/read-pair.ts');
    return await readReplicaPair(context, signal);
  },

  async checkStandbyAccess(context) {
    const { checkReplicaStandbyAccess } = await import('./recovery/preflight.ts');
    return await checkReplicaStandbyAccess(context);
  },
};
