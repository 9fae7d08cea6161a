import {
  requireClientFiles,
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

  async checkStandbyAccess(context) {
    const { checkMirrorStandbyAccess } = await import('./promote/standby-only/preflight.ts');
    return await checkMirrorStandbyAccess(context);
  },
};
