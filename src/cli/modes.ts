import type { Finding } from '../base/errors/finding.ts';
import type { Config } from '../config/options.ts';
import { requireReplica, requireRunnable } from '../config/required.ts';
import { MirrorMode } from '../mirror/mirror-mode.ts';
import { mirrorPreflight } from '../mirror/preflight/preflight.ts';
import type { LookAtSourceOptions } from '../mirror/source/source.ts';
import { replicaPreflight } from '../replica/preflight.ts';
import { ReplicaMode } from '../replica/replica-mode.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import { sourceOf } from './sources.ts';

/** A value of --mode. */
export interface ModeDefinition {
  /** Rejects options that the mode cannot run with, before anything is touched. */
  validate(config: Config, environment: NodeJS.ProcessEnv): Promise<void>;
  /** Checks everything that a start depends on, and changes nothing. */
  preflight(options: LookAtSourceOptions): AsyncGenerator<Finding>;
  create(context: ModeContext): Mode;
}

const MODES: Readonly<Record<Config['mode'], ModeDefinition>> = {
  mirror: {
    validate: requireRunnable,
    preflight: options => mirrorPreflight(options, sourceOf(options.config)),
    create: context => new MirrorMode(context, sourceOf(context.config)),
  },
  replica: {
    validate: async config => requireReplica(config),
    preflight: replicaPreflight,
    create: context => new ReplicaMode(context),
  },
};

export function modeOf({ mode }: Pick<Config, 'mode'>): ModeDefinition {
  return MODES[mode];
}
