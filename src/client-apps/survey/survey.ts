import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { leaseDetails, leaseIds } from '../../etcd/client/leases.ts';
import { apiServerPrefixOf, defaultNamespaceKey, KUBERNETES_PREFIX } from '../kubernetes.ts';
import {
  classifyLeasedKeys,
  folderOf,
  isNamedLikeLock,
  type LeasedKey,
  type LeaseUses,
  useOf,
} from './leased-keys.ts';
import { readValue, sampleValues } from './sample-values.ts';

/* Finds out what a cluster's clients use it for. It reads no range, and adds no raft entry. */

const MAX_LEASES = 2_000;
const MAX_KEYS = 20_000;
/** Listing this many keys costs about as much as one more request. */
const KEYS_PER_REQUEST = 20;
const IN_FLIGHT = 8;
/** A longer lease expires data, or outlasts a failover anyway. Only its locks matter. */
const MAX_SESSION_SECONDS = 600;
/** Without high availability, Vault takes no lock. */
const VAULT_KEY = '/vault/core/seal-config' as ByteString;

/** Prefixes are those at the standby. */
export interface ClientSurvey extends LeaseUses {
  readonly isKubernetes: boolean;
  /** True if some leases were not examined: there are too many, or the user may not read them. */
  readonly isPartial: boolean;
}

interface SurveyResult extends ClientSurvey {
  /** Roughly what the survey has cost the cluster. */
  readonly requests: number;
}

interface FoundKey extends LeasedKey {
  readonly ttl: number;
}

/** How the surveyed cluster holds the pair's data. The functions return undefined for other keys. */
interface View {
  readonly fromSource: (key: ByteString) => ByteString | undefined;
  readonly toStandby: (key: ByteString) => ByteString | undefined;
  readonly maxTtl: number;
}

/** Surveys a source, or a replica's standby. */
export function surveyClients(client: EtcdClient, filter?: KeyFilter): Promise<SurveyResult> {
  const toStandby: View['toStandby'] = key => (filter ? filter.map(key) : key);
  const fromSource: View['fromSource'] = key => toStandby(key) && key;
  return survey(client, { fromSource, toStandby, maxTtl: MAX_SESSION_SECONDS });
}

/** Surveys the source's clients through a mirror's standby, where no TTL is below `ttlFloor`. */
export function surveyMirroredClients(
  client: EtcdClient,
  filter: KeyFilter,
  ttlFloor: number,
): Promise<SurveyResult> {
  return survey(client, {
    fromSource: key => filter.map(key),
    toStandby: key => (filter.isTarget(key) ? key : undefined),
    maxTtl: Math.max(MAX_SESSION_SECONDS, ttlFloor),
  });
}

async function survey(client: EtcdClient, view: View): Promise<SurveyResult> {
  const has = async (sourceKey: ByteString): Promise<boolean> => {
    const key = view.fromSource(sourceKey);
    return key !== undefined && (await readValue(client, key)) !== undefined;
  };
  const { found, isPartial, requests } = await sampleLeasedKeys(client);
  const replicated = found.filter(({ key }) => view.toStandby(key) !== undefined);
  const ignored = await findKubernetesPrefixes(client, [
    view.fromSource(KUBERNETES_PREFIX),
    ...replicated.map(({ key }) => apiServerPrefixOf(key)),
  ]);
  const keys = found.flatMap(each => {
    const key = view.toStandby(each.key);
    if (key === undefined || ignored.some(prefix => each.key.startsWith(prefix))) return [];
    return { ...each, key, surveyedKey: each.key };
  });
  const isSession = ({ ttl }: FoundKey): boolean => ttl <= view.maxTtl;
  const candidates = keys.filter(each => isSession(each) || isNamedLikeLock(each.key, each.lease));
  const values = await sampleValues(candidates, each => readValue(client, each.surveyedKey));
  const relevant = candidates.filter(
    each => isSession(each) || useOf(each, values.get(folderOf(each.key))) === 'locks',
  );
  const uses = classifyLeasedKeys(relevant, values);
  const applications = new Set(uses.applications);
  if (await has(VAULT_KEY)) applications.add('Vault');
  return {
    ...uses,
    applications: [...applications],
    isKubernetes: ignored.length > 0,
    isPartial,
    requests: requests + values.size,
  };
}

async function findKubernetesPrefixes(
  client: EtcdClient,
  candidates: readonly (ByteString | undefined)[],
): Promise<ByteString[]> {
  const prefixes: ByteString[] = [];
  for (const prefix of new Set(candidates))
    if (prefix && (await readValue(client, defaultNamespaceKey(prefix))) !== undefined)
      prefixes.push(prefix);
  return prefixes;
}

async function sampleLeasedKeys(
  client: EtcdClient,
): Promise<{ readonly found: readonly FoundKey[] } & Pick<SurveyResult, 'isPartial' | 'requests'>> {
  const ids = await unlessDenied(leaseIds(client));
  if (ids === undefined) return { found: [], isPartial: true, requests: 1 };
  const stride = Math.ceil(ids.length / MAX_LEASES);
  const found: FoundKey[] = [];
  let isPartial = stride > 1;
  let keysLeft = MAX_KEYS;
  const sample = ids.filter((_, i) => i % stride === 0);
  await inParallel(sample, IN_FLIGHT, async lease => {
    const details = keysLeft > 0 ? await leaseDetails(client, lease) : undefined;
    const keys = details?.keys.slice(0, keysLeft) ?? [];
    isPartial ||= keys.length !== details?.keys.length;
    keysLeft -= keys.length;
    if (details) for (const key of keys) found.push({ key, lease, ttl: details.granted });
  });
  return { found, isPartial, requests: sample.length + (MAX_KEYS - keysLeft) / KEYS_PER_REQUEST };
}
