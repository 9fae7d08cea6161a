import type { Finding } from '../base/errors/finding.ts';
import { LOOPBACK } from '../base/util/loopback.ts';
import type { Config } from '../config/options.ts';
import { instanceUrl } from '../config/own-urls.ts';
import { isLoopback, isSecure } from './endpoints.ts';
import type { Host } from './facts.ts';

/* What `init --ha` chooses and explains for the traffic between instances. Pure. */

/** The HTTP port stays on loopback, unless other instances need it. They usually run beside the standby. */
export function chooseHttpAddress({ ha }: Config, { source, dest }: Host['addresses']): string {
  const reachable = [...dest, ...source].find(address => !LOOPBACK.test(address));
  return ha && reachable !== undefined ? reachable : '127.0.0.1';
}

/** Warns if the instances would send in plain text what the clusters encrypt. */
export function checkInstanceTls(config: Config): Finding[] {
  const { ha, source, sourceEndpoints, destEndpoints } = config;
  const url = instanceUrl(config);
  const usesTls = [...sourceEndpoints, ...destEndpoints].some(isSecure);
  if (!(ha && usesTls) || isSecure(url) || isLoopback(url)) return [];
  const data = source === 'raft' ? ", the primary's data and its password hashes" : '';
  const text = `etcd uses TLS, but ${url} carries the admin token${data} between instances unencrypted: set --http-cert-file, --http-key-file and --http-server-ca-file (docs/reference/api.md#https)`;
  return [{ check: 'instances', state: 'warning', text }];
}

export function otherInstanceSteps({ ha, httpTokenFile }: Config): string[] {
  if (!ha) return [];
  return [
    'Set up a second instance, which a takeover needs (docs/3-operate/maintenance.md). On its host:',
    httpTokenFile === undefined
      ? '  Install HTTP certificates from the same CAs.'
      : `  Copy ${httpTokenFile} there, because all instances need the same token.`,
    "  Run init there too. Do not copy this configuration file, which has this host's addresses.",
  ];
}
