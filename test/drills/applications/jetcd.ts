import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder } from '../../kit/binaries.ts';
import { clientClasses, JAVA, jarsIn } from '../../mirror/sources/zookeeper/kit/jars.ts';
import type { Library } from './registry.ts';

const VERSION = '0.8.5';
const SOURCE = fileURLToPath(new URL('Jetcd.java', import.meta.url));
/** Many of these processes share two cores. */
export const SMALL_JVM = [
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-XX:-UsePerfData',
  '-Xmx64m',
];

export const jetcd: Library = {
  name: 'jetcd',
  longTtls: [60, 300],
  async command({ cities, host, route }, role) {
    const folder = join(dirname(cacheFolder()), 'jetcd', VERSION);
    const jars = await jarsIn(folder, [['io.etcd', 'jetcd-core', VERSION]]);
    const path = [join(jars, '*'), await clientClasses(jars, SOURCE)].join(delimiter);
    const args = [role, cities.addressOf(host, route), cities.pki.application];
    return [JAVA ?? 'java', ...SMALL_JVM, '-cp', path, 'Jetcd', ...args];
  },
};
