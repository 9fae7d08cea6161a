import type { ModeName } from '../base/model/configuration.ts';
import { mirror } from '../mirror/mode.ts';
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
