import { observePair } from '../client-apps/certificates/client-trust.ts';
import { compareServerCertificates } from '../client-apps/certificates/compare.ts';
import { assessClientTrust, type ClientTrust } from '../client-apps/certificates/rejection.ts';
import { hasEncryptedSecrets, hasKubernetesKeys } from '../client-apps/kubernetes.ts';
import { detectManager } from '../client-apps/manager.ts';
import { ignoresTokens, tryPrimaryToken } from '../client-apps/survey/try-token.ts';
import { type Finding, ok, skipped, unknown, unread, warning } from '../base/errors/finding.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import type { Context } from '../config/context.ts';
import { sourceFilterOf } from '../config/key-filter.ts';
import { modeFacts } from '../config/mode-facts.ts';
import type { Config } from '../config/options.ts';
import { unlessDenied } from '../etcd/client/grpc-errors.ts';

const TRUST_CHECK = 'client trust';
const TOKEN_CHECK = 'tokens';
const KUBERNETES_CHECK = 'Kubernetes';

/** Checks what the primary's clients need besides the data. Replication does not, so nothing is an error. */
export async function checkClients(context: Context): Promise<readonly Finding[]> {
  const { source, sourceEndpoints } = context.config;
  if (source === 'zookeeper' || sourceEndpoints.length === 0) return [];
  const findings = await Promise.all([
    checkTrust(context).catch(error => unread(TRUST_CHECK, 'could not test it', error)),
    checkTokens(context).catch(error => unread(TOKEN_CHECK, 'could not try one', error)),
    checkKubernetes(context).catch(error =>
      unread(KUBERNETES_CHECK, "could not search for Kubernetes' data", error),
    ),
  ]);
  return findings.flat();
}

async function checkTrust({ config }: Context): Promise<readonly Finding[]> {
  const { primary, standby } = await observePair(config);
  const trust = assessClientTrust(primary, standby);
  const gatewayHost = new URL(`http://${config.listenAddr}`).hostname;
  const warnings = compareServerCertificates(primary, standby, gatewayHost).map(text =>
    warning(TRUST_CHECK, 'TLS_CLIENTS_REJECTED', text),
  );
  if (trust === 'accepted' && warnings.length > 0) return warnings;
  return [...describeTrust(trust, config), ...warnings];
}

function describeTrust(trust: ClientTrust, config: Config): readonly Finding[] {
  if (trust === 'plain') return [];
  if (trust === 'accepted')
    return [ok(TRUST_CHECK, "etcd-syncer's TLS settings for the primary also work at the standby")];
  if (trust === 'unknown') {
    const problem = "could not test whether the primary's clients can connect to the standby";
    if ((config.reversedEndpoints ?? config.destEndpoints).length === 0)
      return [skipped(TRUST_CHECK, `${problem}: set --dest-endpoints`)];
    const text = `${problem}: a TLS handshake got no answer`;
    // A replica needs no client port at the standby, whose members open theirs only once they are seeded.
    const { leadsStandby } = modeFacts(config);
    return [leadsStandby ? skipped(TRUST_CHECK, text) : unknown(TRUST_CHECK, text)];
  }
  const text = `the primary's clients could not connect after a failover: ${trust.reason}. To fix that, ${trust.remedy}`;
  return [warning(TRUST_CHECK, 'TLS_CLIENTS_REJECTED', text)];
}

async function checkTokens(context: Context): Promise<readonly Finding[]> {
  const { sourceUser } = context.config;
  if (sourceUser === undefined) return [];
  using primary = await sourceCluster(context).connect();
  const trial = await tryPrimaryToken(context, primary);
  if (trial === undefined) return [];
  if (trial === 'untried')
    return [skipped(TOKEN_CHECK, "could not try one of the primary's JWTs at --dest-endpoints")];
  if (trial === 'accepted' && (await ignoresTokens(context, primary)))
    return [
      skipped(TOKEN_CHECK, "the primary's JWTs can be tried once auth is enabled at the standby"),
    ];
  const { sharesCredentials } = modeFacts(context.config);
  // Seeding gives a replica the primary's auth revision.
  if (trial === 'accepted' || (trial === 'outdated' && sharesCredentials))
    return [ok(TOKEN_CHECK, "the standby accepts the primary's JWTs")];
  const text =
    "the standby rejects the primary's JWTs, so clients that do not log in again need a restart after a promotion";
  if (!sharesCredentials) return [{ check: TOKEN_CHECK, state: 'notice', text }];
  const remedy = "Start the standby's members with the primary's --auth-token and signing key";
  return [{ check: TOKEN_CHECK, state: 'warning', text: `${text}. ${remedy}` }];
}

async function checkKubernetes(context: Context): Promise<readonly Finding[]> {
  using client = await sourceCluster(context).connect();
  if (!(await hasKubernetesKeys(client, sourceFilterOf(context.config)))) return [];
  const manager = await unlessDenied(detectManager(client));
  const texts = describeFilesToCopy(manager, await hasEncryptedSecrets(client));
  return texts.map(text => ({ check: KUBERNETES_CHECK, state: 'notice', text }));
}

/** @param isEncrypted false proves nothing, because only some secrets are examined */
function describeFilesToCopy(manager: string | undefined, isEncrypted: boolean): string[] {
  const rancher = manager?.match(/^(k3s|RKE2)\b/)?.[0];
  const files =
    rancher === undefined
      ? "etcd's CA (pki/etcd/ca.*), the cluster CA (pki/ca.*), the service account key (pki/sa.*), the front proxy's CA (pki/front-proxy-ca.*) and any encryption configuration"
      : `/var/lib/rancher/${rancher.toLowerCase()}/server/token, without which ${rancher} cannot decrypt its CAs and keys`;
  const section =
    rancher === undefined
      ? 'docs/2-set-up/kubernetes.md#copy-the-keys'
      : 'docs/2-set-up/kubernetes.md#k3s-and-rke2';
  const copy = `the standby's site needs files that etcd does not hold. Copy ${files}: see ${section}`;
  const encrypted =
    "secrets are encrypted: an API server at the standby's site can read them only with the primary's --encryption-provider-config, and with access to any KMS that it names";
  return isEncrypted ? [copy, encrypted] : [copy];
}
