import type { Finding } from '../base/errors/finding.ts';
import { loadTlsFiles } from '../base/tls/tls-files.ts';
import type { PairReading } from '../clusters/primary/roles.ts';
import type { Context } from '../config/context.ts';
import { standbyFilesOf } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import {
  requireClientFiles,
  requireListenerCertificates,
  requireMirrorOptions,
  requireReplicaOptions,
} from '../config/required.ts';
import { MirrorMode } from '../mirror/mirror-mode.ts';
import { mirrorPreflight } from '../mirror/preflight/preflight.ts';
import { checkMirrorStandbyAccess } from '../mirror/promote/standby-only/preflight.ts';
import { readMirrorPair } from '../mirror/promote/standby-only/read-pair.ts';
import type { SourcePreflightOptions } from '../preflight/options.ts';
import { replicaPreflight } from '../replica/preflight.ts';
import { checkReplicaStandbyAccess } from '../replica/recovery/preflight.ts';
import { readReplicaPair } from '../replica/recovery/read-pair.ts';
import { ReplicaMode } from '../replica/replica-mode.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import { inCurrentDirection } from './pair/direction.ts';
import { sourceOf } from './sources.ts';

/**
 * What the CLI needs to validate and start one value of --mode. In mirror mode etcd-syncer writes
 * to the destination as a client; in replica mode it is the raft leader of the destination ("the
 * standby").
 */
export interface ModeDefinition {
  /** Rejects options that the mode cannot run with. Reads no file. */
  validateOptions(config: Config): void;
  /**
   * Rejects unusable destination credentials early. The mode itself reads them only after it has
   * joined the source.
   */
  validateFiles(config: Config, environment: NodeJS.ProcessEnv): Promise<void>;
  /** Checks everything that `run` depends on, without changing anything. */
  preflight(options: SourcePreflightOptions): AsyncGenerator<Finding>;
  /** Checks everything that `promote --standby-only` depends on, also while an instance is running. */
  checkStandbyAccess(context: Context): Promise<readonly Finding[]>;
  /** Reads both clusters, without a service. Rejects only if the signal is aborted. */
  readPair(context: Context, signal: AbortSignal): Promise<PairReading>;
  create(context: ModeContext): Mode;
}

const MODES: Readonly<Record<Config['mode'], ModeDefinition>> = {
  mirror: {
    validateOptions: config => {
      requireMirrorOptions(config);
      requireListenerCertificates(config);
    },
    validateFiles: (config, environment) => requireClientFiles('dest', config, environment),
    async *preflight(options) {
      const config = await inCurrentDirection(options);
      yield* mirrorPreflight({ ...options, config }, sourceOf(config));
    },
    checkStandbyAccess: checkMirrorStandbyAccess,
    readPair: readMirrorPair,
    create: context => new MirrorMode(context, sourceOf(context.config)),
  },
  replica: {
    validateOptions: config => {
      requireReplicaOptions(config);
      requireListenerCertificates(config);
    },
    validateFiles: async (config, environment) => {
      if (config.managesStandby) await requireClientFiles('dest', config, environment);
      await loadTlsFiles(standbyFilesOf(config));
    },
    preflight: replicaPreflight,
    checkStandbyAccess: checkReplicaStandbyAccess,
    readPair: readReplicaPair,
    create: context => new ReplicaMode(context),
  },
};

export function modeOf({ mode }: Pick<Config, 'mode'>): ModeDefinition {
  return MODES[mode];
}
