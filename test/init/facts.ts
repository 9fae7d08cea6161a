import { loadConfig } from '../../src/config/load.ts';
import type { Contents, Destination, Facts } from '../../src/init/facts.ts';
import { withImpliedSource } from '../../src/init/plan.ts';
import type { Settings } from '../../src/init/request.ts';

/* What `init` might find at two clusters. */

export const EMPTY: Contents = {
  version: '3.6.14',
  revision: 1,
  wasWritten: false,
  hasKeys: false,
  isKubernetes: false,
  manager: undefined,
};
export const USED = { ...EMPTY, wasWritten: true, hasKeys: true };

export function membersAt(site: number, count = 1, scheme = 'http'): Pick<Destination, 'members'> {
  const url = (i: number, port: number): string[] => [`${scheme}://10.${site}.0.${i + 1}:${port}`];
  return {
    members: Array.from({ length: count }, (_, i) => ({
      clientUrls: url(i, 2379),
      peerUrls: url(i, 2380),
    })),
  };
}

export interface Case {
  readonly given?: Settings;
  readonly source?: Partial<Facts['source']>;
  readonly dest?: Partial<Destination>;
  readonly host?: Partial<Facts['host']>;
  readonly identities?: Facts['identities'];
}

export function factsOf({ given: extra, source, dest, host, identities = {} }: Case): Facts {
  const given = {
    sourceEndpoints: ['http://10.0.0.1:2379'],
    destEndpoints: ['http://10.1.0.1:2379'],
    ...extra,
  };
  const ordinary = { isStandby: false, hasAuth: false };
  return {
    given,
    config: withImpliedSource(loadConfig(given, {}), given),
    source: { ...ordinary, clusterId: 0xan, ...membersAt(0), contents: USED, ...source },
    dest: { ...ordinary, clusterId: 0xbn, ...membersAt(1), contents: EMPTY, ...dest },
    host: {
      addresses: { source: ['10.1.0.9'], dest: ['10.1.0.9'] },
      peerPort: 2390,
      httpListen: '127.0.0.1:9380',
      dataDir: '/data',
      standbyPasswordFile: '/standby-password',
      ...host,
    },
    identities,
  };
}
