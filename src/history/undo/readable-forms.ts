import type { ByteString } from '../../base/model/bytes.ts';
import {
  apiServiceKey,
  definedResourceOf,
  definitionOf,
  groupOf,
  resourceOf,
} from '../kubernetes.ts';
import { definedVersionsOf, type StoredForm, storedFormOf } from '../stored-form.ts';
import { isWrite, type KeyAction } from './decide.ts';
import type { Finding, LiveObjects } from './live-objects.ts';
import type { UndoPlan } from './plan.ts';

/*
 * One value that the API server cannot read fails every list of its resource, cannot be deleted with
 * kubectl, and can keep a restarted server from becoming ready. The server's options are not in etcd,
 * so an object is written only if live data shows that the server reads its form: its encryption key
 * or the lack of one, and its API version.
 */

const SECRETS = 'secrets/';
/** Secrets are the first resource to be encrypted, and namespaces the last. */
const STAND_INS = [SECRETS, 'namespaces/'];
/** Kubernetes never removes a stable version, and stores definitions in this beta version for good. */
const PERMANENT_VERSION = /^(?:(?:.+\/)?v\d+|apiextensions\.k8s\.io\/v1beta1)$/;
const DENIED = 'and the objects to compare it with cannot be read';

interface FormOptions {
  readonly cluster: LiveObjects;
  readonly plan: Pick<UndoPlan, 'oldValue'>;
  /** True if the values may be of any age, rather than have been live until the undone writes. */
  readonly isFromBackup: boolean;
}

/** An object that the plan writes. */
interface Written {
  readonly each: KeyAction;
  /** undefined if no API server is known to use the key's prefix. */
  readonly root: ByteString | undefined;
  readonly form: StoredForm;
}

/** Skips the objects that the API server may be unable to read, and the definitions that would make live ones so. */
export async function skipUnreadableForms(
  actions: readonly KeyAction[],
  options: FormOptions,
): Promise<void> {
  const { cluster, plan } = options;
  const objects: Written[] = [];
  for (const each of actions) {
    const { key, before, isKubernetes } = each.planned;
    if (!(isKubernetes && before && isWrite(each.action))) continue;
    const form = storedFormOf(plan.oldValue(before));
    objects.push({ each, root: await cluster.rootOf(key), form });
  }
  const evidence = new FormEvidence(actions, objects, options);
  // Each pass relies on what the earlier ones have left in the plan.
  for (const findDoubt of [evidence.ofEncryption, evidence.ofDefinition, evidence.ofApiVersion])
    for (const object of objects) {
      const reason = isWrite(object.each.action) ? await findDoubt(object) : undefined;
      if (reason === undefined) continue;
      object.each.action = 'unused-key';
      object.each.reason = reason;
    }
}

/** Each public function returns the reason to skip an object, or undefined if it has none. */
class FormEvidence {
  readonly #actions: ReadonlyMap<ByteString, KeyAction>;
  /** For each resource, the planned object that the API server wrote last. */
  readonly #newest = new Map<ByteString, Written>();
  readonly #options: FormOptions;
  readonly #definitions = new Map<ByteString, Promise<readonly string[] | undefined>>();

  constructor(actions: readonly KeyAction[], written: readonly Written[], options: FormOptions) {
    const objects = actions.filter(({ planned }) => planned.isKubernetes);
    this.#actions = new Map(objects.map(each => [each.planned.key, each]));
    this.#options = options;
    for (const object of written.toSorted((a, b) => revisionOf(a) - revisionOf(b)))
      this.#newest.set(resourceOf(object.root, object.each.planned.key), object);
  }

  /** The nearest resources that have any live object decide. */
  readonly ofEncryption = async (object: Written): Promise<string | undefined> => {
    const { each, root, form } = object;
    if (form.kind === 'damaged') return 'damaged ciphertext';
    const isPlain = form.kind === 'plain';
    // Other applications keep manifests in etcd too.
    if (isPlain && root === undefined) return undefined;
    const { cluster, isFromBackup } = this.#options;
    const { key } = each.planned;
    const name = describeEncryption(form);
    const isAlike = (other: StoredForm): boolean => describeEncryption(other) === name;
    const resource = resourceOf(root, key);
    const newest = this.#newest.get(resource) ?? object;
    // Other resources cannot show that the encryption of this one has changed. A newer object in the
    // plan does, and an old backup's Secret is suspect because many clusters encrypt only those.
    const lacksStandIn =
      (revisionOf(newest) > revisionOf(object) && !isAlike(newest.form)) ||
      (isPlain && isFromBackup && resource === `${root}${SECRETS}`);
    const tiers = [
      [resource],
      ...(root === undefined || lacksStandIn ? [] : standInsFor(root, key)),
    ];
    for (const prefixes of tiers) {
      const finding = await this.#findUnder(prefixes, isAlike);
      if (finding === 'found') return undefined;
      if (finding !== 'no objects') return finding === 'denied' ? `${name}, ${DENIED}` : name;
    }
    return isPlain && !(await cluster.mayBeServed(key)) ? undefined : name;
  };

  /** A definition must keep the version of each live object that the plan does not replace. */
  readonly ofDefinition = async ({ each, root }: Written): Promise<string | undefined> => {
    const { cluster, plan } = this.#options;
    const { key, before } = each.planned;
    const resource = root && definedResourceOf(root, key);
    const versions = resource && before && definedVersionsOf(plan.oldValue(before));
    if (!(resource && versions)) return undefined;
    const isLacking = (form: StoredForm): boolean =>
      form.kind === 'plain' && !versions.includes(form.apiVersion ?? '');
    for await (const live of cluster.formsUnder(resource)) {
      if (live === 'denied') return 'its live objects cannot be read, and may have other versions';
      if (!isLacking(live.form)) continue;
      const value = this.#plannedValueOf(live.key);
      if (value === 'missing' || (value !== undefined && !isLacking(storedFormOf(value)))) continue;
      return `it lacks the version of a live object (${describeVersion(live.form)})`;
    }
    return undefined;
  };

  /** A custom resource's definition decides. Without one, any evidence is enough. */
  readonly ofApiVersion = async ({ each, root, form }: Written): Promise<string | undefined> => {
    if (form.kind !== 'plain' || root === undefined) return undefined;
    const { cluster } = this.#options;
    const { key } = each.planned;
    const { apiVersion = '' } = form;
    const name = describeVersion(form);
    const definition = definitionOf(root, key);
    const defined = definition && (await this.#versionsIn(definition));
    if (defined)
      return defined.includes(apiVersion) ? undefined : `${name}, which its definition lacks`;

    const isAlike = (other: StoredForm): boolean =>
      other.kind === 'plain' && other.apiVersion === form.apiVersion;
    const finding = await cluster.find(resourceOf(root, key), isAlike);
    if (finding === 'found') return undefined;
    if (finding === 'denied') return `${name}, ${DENIED}`;
    if (finding === 'no objects' && !(await cluster.mayBeServed(key))) return undefined;
    if (definition) return `${name}, and its definition is missing or cannot be read`;
    if (finding === 'no objects' && PERMANENT_VERSION.test(apiVersion)) return undefined;
    // The API server registers each version that it serves.
    const service = apiVersion && (await cluster.readOnce(apiServiceKey(root, apiVersion)));
    return typeof service === 'string' ? name : undefined;
  };

  async #findUnder(
    prefixes: readonly ByteString[],
    isAlike: (form: StoredForm) => boolean,
  ): Promise<Finding> {
    let result: Finding = 'no objects';
    for (const prefix of prefixes) {
      const finding = await this.#options.cluster.find(prefix, isAlike);
      if (finding === 'found') return finding;
      if (finding !== 'no objects' && result !== 'denied') result = finding;
    }
    return result;
  }

  /** Reads the definition as the undo will leave it. Returns undefined if it is missing or cannot be read. */
  #versionsIn(definition: ByteString): Promise<readonly string[] | undefined> {
    return this.#definitions.getOrInsertComputed(definition, async () => {
      const value =
        this.#plannedValueOf(definition) ?? (await this.#options.cluster.read(definition));
      return typeof value === 'string' ? undefined : definedVersionsOf(value);
    });
  }

  /** Returns undefined if the plan leaves the key alone. */
  #plannedValueOf(key: ByteString): Uint8Array | 'missing' | undefined {
    const own = this.#actions.get(key);
    if (own === undefined || !isWrite(own.action)) return undefined;
    const { before } = own.planned;
    return before === undefined ? 'missing' : this.#options.plan.oldValue(before);
  }
}

function revisionOf({ each }: Written): number {
  return each.planned.before?.modRevision ?? 0;
}

/** Returns the prefixes of other resources, in tiers. One rule can encrypt a whole group. */
function standInsFor(root: ByteString, key: ByteString): ByteString[][] {
  const group = groupOf(root, key);
  const common = STAND_INS.map(resource => `${root}${resource}` as ByteString);
  return group === undefined ? [common] : [[group], common];
}

function describeEncryption(form: StoredForm): string {
  if (form.kind === 'encrypted') return `encrypted with ${form.key}`;
  return { plain: 'not encrypted', cbor: 'CBOR', damaged: 'damaged ciphertext' }[form.kind];
}

function describeVersion(form: StoredForm): string {
  const apiVersion = form.kind === 'plain' ? form.apiVersion : undefined;
  return apiVersion === undefined ? 'no API version' : `API version ${apiVersion}`;
}
