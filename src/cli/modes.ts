import { SyncerError } from '../base/errors/errors.ts';
import type { ModeName } from '../base/model/configuration.ts';
import { required } from '../base/util/required.ts';
import { requireRecipient } from '../config/archive-rules.ts';
import { isArchiveOnly } from '../config/configuration.ts';
import type { Context } from '../config/context.ts';
import { requireSameUse } from '../config/directory-use.ts';
import type { Config } from '../config/options.ts';
import { requireClientFiles, requireRecordingOptions } from '../config/required.ts';
import { mirror } from '../mirror/mode.ts';
import type { ModeCommands } from '../modes/commands.ts';
import type { ModeDefinition } from '../modes/definition.ts';
import { replica } from '../replica/mode.ts';

const MODES: Readonly<Record<ModeName, ModeDefinition>> = { mirror, replica };

/**
 * A command that is given only a data directory has the default --mode, whichever mode wrote the
 * directory. So whatever reads the directory's records asks every mode.
 */
export const ALL_MODES = Object.values(MODES);

/** Returns the mode that the options, or a service's status, name. */
export function modeOf({ mode }: { readonly mode: ModeName }): ModeDefinition {
  return MODES[mode];
}

/** What `run` checks before it starts. */
type ServiceChecks = Pick<ModeDefinition, 'validateOptions' | 'validateFiles' | 'preflight'>;

const WITHOUT_STANDBY: ServiceChecks = {
  validateOptions: requireRecordingOptions,
  validateFiles: (config, environment) => requireClientFiles('source', config, environment),
  async *preflight(options) {
    yield* (await import('../archive/service/preflight.ts')).recordingPreflight(options);
  },
};

/** Returns the checks of the service that the options describe: a standby's, an archive's, or both. */
export function serviceOf(chosen: Config): ServiceChecks {
  const checks = isArchiveOnly(chosen) ? WITHOUT_STANDBY : modeOf(chosen);
  return {
    validateOptions(config) {
      checks.validateOptions(config);
      requireRecipient(config);
    },
    async validateFiles(config, environment) {
      requireSameUse(config);
      await checks.validateFiles(config, environment);
      if (config.archive === undefined) return;
      const { validateRecipients } = await import('../history/archive/format/keys.ts');
      await validateRecipients(config.archiveRecipient);
    },
    async *preflight(options) {
      yield* checks.preflight(options);
      if (options.config.archive === undefined) return;
      yield* (await import('../archive/preflight.ts')).archivePreflight(options);
    },
  };
}

/** Returns the work of a command in the given mode. Throws CONFIG_INVALID if the mode does not offer it. */
export function commandIn<Name extends keyof ModeCommands>(
  config: { readonly mode: ModeName },
  name: Name,
): ModeCommands[Name] {
  const { commands, whyNot } = modeOf(config);
  const command: ModeCommands[Name] | undefined = commands[name];
  if (command !== undefined) return command;
  const offering = Object.entries(MODES).filter(([, mode]) => name in mode.commands);
  const text = `${name} needs ${offering.map(([mode]) => `--mode=${mode}`).join(' or ')}`;
  throw new SyncerError('CONFIG_INVALID', whyNot[name] ? `${text}: ${whyNot[name]}` : text);
}

/** For a command that the operator may run without --mode. */
export function commandInAnyMode<Name extends keyof ModeCommands>(name: Name): ModeCommands[Name] {
  const command: ModeCommands[Name] | undefined = ALL_MODES.find(({ commands }) => name in commands)
    ?.commands[name];
  return required(command, `a mode that offers ${name}`);
}

/**
 * Returns the configuration for the current direction of replication, which a switchover or a failback reverses.
 * A user who may not read the data directory gets the configured direction. Throws DATA_DIR if the
 * switchover record is corrupt.
 */
export async function inCurrentDirection({
  config,
  logger,
}: Pick<Context, 'config' | 'logger'>): Promise<Config> {
  let directed = config;
  for (const mode of ALL_MODES)
    directed = await mode.inCurrentDirection({ config: directed, logger });
  return directed;
}
