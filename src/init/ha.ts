import { SyncerError } from '../base/errors/errors.ts';
import { LOOPBACK } from '../base/util/loopback.ts';
import type { Config } from '../config/options.ts';
import { isLoopback, isSecure } from './endpoints.ts';
import type { Choice, BaseFacts, Host } from './facts.ts';

/* What `init --ha` chooses and explains for the traffic between instances. Pure. */

/** The HTTP port stays on loopback, unless other instances need it. They usually run beside the standby. */
export function chooseHttpAddress({ ha }: Config, { source, dest }: Host['addresses']): string {
  const reachable = [...dest, ...source].find(address => !LOOPBACK.test(address));
  return ha && reachable !== undefined ? reachable : '127.0.0.1';
}

/**
 * Instances exchange the admin token and the primary's log, which must not travel in plain text if
 * a cluster encrypts its own traffic. The certificates that `init` gets name this host's addresses,
 * and all instances trust their CA. Only an `--instance-url` with `http://` chooses plain text.
 */
export function chooseInstanceTls({ config, host, identities }: BaseFacts): Choice[] {
  const usesTls = [...config.sourceEndpoints, ...config.destEndpoints].some(isSecure);
  const isDecided = config.instanceUrl !== undefined || config.httpCertFile !== undefined;
  const url = `https://${host.httpListen}`;
  if (!(config.ha && usesTls) || isDecided || isLoopback(url)) return [];
  const address = new URL(url).hostname.replace(/^\[|\]$/g, '');
  const isNamed = [...host.addresses.source, ...host.addresses.dest].includes(address);
  const identity = identities.dest ?? identities.source;
  if (identity === undefined || !isNamed) {
    const text =
      'etcd uses TLS, so the traffic between instances needs it too: set --http-cert-file, --http-key-file and --http-server-ca-file (docs/reference/api.md#https), or --instance-url=http://ADDRESS:PORT for plain text';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const { ca, cert, key } = identity;
  return [
    {
      reason: "HTTPS between the instances, which exchange the primary's data.",
      settings: { httpCertFile: cert, httpKeyFile: key, httpServerCaFile: ca },
    },
  ];
}

export function otherInstanceSteps({ ha, httpTokenFile, archiveRecipient }: Config): string[] {
  if (!ha) return [];
  const key =
    archiveRecipient.length > 0 ? `, with --archive-recipient=${archiveRecipient.join()}` : '';
  return [
    'Set up a second instance, which a takeover needs (docs/3-operate/maintenance.md). On its host:',
    httpTokenFile === undefined
      ? '  Install HTTP certificates from the same CAs.'
      : `  Copy ${httpTokenFile} there, because all instances need the same token.`,
    `  Run init there too${key}. Do not copy this configuration file, which has this host's addresses.`,
  ];
}
