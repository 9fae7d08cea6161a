import { findProgram } from '../../kit/find-program.ts';
import { canCreateSites, SITES_REQUIREMENT } from '../../kit/sites/supported.ts';
import { JAVA } from '../../mirror/sources/zookeeper/kit/jars.ts';
import { Programs } from '../applications/programs.ts';
import type { Drill } from '../findings.ts';
import { HAPROXY } from '../gateway/programs.ts';
import { dubboClassPath } from './city.ts';
import { migrate, type Variant } from './migration.ts';
import { GUIDE } from './operator.ts';

const VARIANTS: readonly Variant[] = [
  { name: 'replica', mode: 'replica', losesCopier: false },
  { name: 'mirror', mode: 'mirror', losesCopier: false },
  // Only a mirror's standby depends on a copy of the copier's checkpoint.
  { name: 'lost-copier', mode: 'mirror', losesCopier: true },
];

/** See README.md. */
export const migration: Drill = {
  name: 'migration',
  about: 'a registry moves from ZooKeeper to etcd, through the loss of a site',
  missingTools() {
    const found = {
      [SITES_REQUIREMENT]: canCreateSites(),
      'a JDK': JAVA,
      Maven: findProgram('MVN_BIN', ['mvn']),
      'haproxy on the PATH or in HAPROXY_BIN': HAPROXY,
    };
    return Object.entries(found).flatMap(([tool, isFound]) => (isFound ? [] : [tool]));
  },
  async run(options, findings) {
    await using programs = new Programs(options.source);
    await programs.build();
    const classPath = await dubboClassPath();
    const shared = { programs, classPath, findings, outageMs: options.deciding * 1_000 };
    for (const variant of VARIANTS)
      await findings.part(variant.name, async () => {
        const startedMs = performance.now();
        const log = (text: string): void =>
          console.error(`[${Math.round((performance.now() - startedMs) / 1_000)} s] ${text}`);
        await using resources = new AsyncDisposableStack();
        await migrate(resources, { ...shared, ...variant, log });
      });
    // No single run has the commands of both modes.
    if (options.parts === '' && findings.passed) GUIDE.finish(false);
  },
};
