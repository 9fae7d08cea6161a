import { applyEntry, applyPayload } from '../../src/apply/apply-entry.ts';
import { sourceProfile } from '../../src/apply/semantics.ts';
import type { SourceProfile } from '../../src/apply/types.ts';
import { SyncerError } from '../../src/base/errors/errors.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { Applied } from '../../src/base/model/changes.ts';
import { ConfChangeType, encodeConfChange } from '../../src/etcd/wire/conf-change.ts';
import { EntryType, type Request, type RequestHeader } from '../../src/etcd/wire/types.ts';
import { describeApplied, describePermission } from './describe.ts';
import { MemoryState } from './memory-state.ts';
import { type ParsedLine, parseLine, parseRequest } from './script-requests.ts';

/** Simulates a source: applies the commands of a script to one in-memory state. */
export class ScriptRunner {
  #state = new MemoryState();
  #profile: SourceProfile = sourceProfile(['3.5.30'], 3, 2);
  #index = 0;

  run(command: readonly string[]): string {
    const parsed = parseLine(command[0] ?? '');
    switch (parsed.words[0] as string) {
      case 'source':
        return this.#source(parsed);
      case 'state':
        return this.#describeState();
      case 'keys':
        return this.#describeKeys();
      case 'auth':
        return this.#describeAuth();
      case 'orphan':
        return this.#orphan(parsed);
      case 'conf-change':
        return this.#apply(() => this.#confChange(parsed));
      case 'v2':
        return this.#apply(() => this.#v2(parsed));
      case 'empty':
        return this.#apply(() => applyPayload({ kind: 'empty' }, this.#state, this.#profile));
      default:
        return this.#request(command, parsed);
    }
  }

  #source({ words, options }: ParsedLine): string {
    this.#state = new MemoryState();
    this.#profile = sourceProfile(
      words.slice(1),
      Number(options.get('voters') ?? 3),
      Number(options.get('min-ttl') ?? 2),
      Number(options.get('max-learners') ?? 1),
    );
    return this.#profile.readings.map(({ name }) => name).join('\n');
  }

  /** Adds a record whose lease never existed. Snapshots can contain such records. */
  #orphan({ words }: ParsedLine): string {
    const [, key = '' as ByteString, lease = '0'] = words;
    const revision = this.#state.revision + 1;
    const record = {
      createRevision: revision,
      modRevision: revision,
      version: 1,
      lease: BigInt(lease),
      value: new Uint8Array(),
    };
    this.#state.advance([
      { kind: 'put', key, record, previousLease: record.lease },
      { kind: 'revision', revision },
    ]);
    return 'ok';
  }

  #request(command: readonly string[], parsed: ParsedLine): string {
    const request: Request | undefined = parseRequest(command);
    if (request === undefined) throw new Error(`unknown command: ${command[0]}`);
    const header = this.#header(parsed.options.get('as'));
    return this.#apply(() =>
      applyPayload({ kind: 'v3', header, request }, this.#state, this.#profile),
    );
  }

  /** `as` is `name@revision`, or just `name` to use the current auth revision. */
  #header(as: string | undefined): RequestHeader {
    const [username = '', revision] = (as ?? '@0').split('@');
    const authRevision = revision === undefined ? this.#state.auth.revision : Number(revision);
    return { id: 1n, username: username as ByteString, authRevision };
  }

  #confChange({ words, options }: ParsedLine): Applied {
    const [, verb = '', id = '0'] = words as readonly string[];
    const types: Readonly<Record<string, number>> = {
      add: ConfChangeType.AddNode,
      promote: ConfChangeType.AddNode,
      'add-learner': ConfChangeType.AddLearnerNode,
      update: ConfChangeType.UpdateNode,
      remove: ConfChangeType.RemoveNode,
    };
    const context = {
      peerURLs: options.get('url')?.split(','),
      isLearner: verb === 'add-learner' || options.has('learner') ? true : undefined,
      name: options.get('name'),
      isPromote: verb === 'promote',
    };
    const data = encodeConfChange({
      id: 1n,
      type: types[verb] ?? Number(verb),
      nodeId: BigInt(`0x${id}`),
      context:
        verb === 'remove'
          ? new Uint8Array()
          : new TextEncoder().encode(
              // The member ID is a JSON number that does not fit in a double.
              JSON.stringify(context).replace('{', `{"id":${BigInt(`0x${id}`)},`),
            ),
    });
    this.#index += 1;
    const entry = { type: EntryType.ConfChange, term: 1, index: this.#index, data };
    return applyEntry(entry, this.#state, this.#profile);
  }

  #v2({ words }: ParsedLine): Applied {
    const [, method = '', path = '', ...value] = words as readonly string[];
    return applyPayload(
      { kind: 'v2', method, path, value: value.join(' ') },
      this.#state,
      this.#profile,
    );
  }

  #apply(evaluate: () => Applied): string {
    try {
      const applied = evaluate();
      this.#state.advance(applied.changes);
      return describeApplied(applied).replaceAll('; ', '\n');
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      return `stops: ${error.code}: ${error.message}`;
    }
  }

  #describeState(): string {
    const { revision, compactRevision } = this.#state;
    return [`revision ${revision} compacted ${compactRevision}`, this.#describeKeys()]
      .filter(text => text !== '')
      .join('\n');
  }

  #describeKeys(): string {
    const keys = [...this.#state.scanKeys('' as ByteString, undefined)].map(([key, record]) => {
      const { createRevision, modRevision, version, lease, value } = record;
      const leaseText = lease === 0n ? '' : ` lease=${lease}`;
      return `${key}=${Buffer.from(value).toString('latin1')} ${createRevision}/${modRevision}/${version}${leaseText}`;
    });
    const leases = this.#state.leases().map(([id, { ttl, remainingTtl }]) => {
      const attached = [...this.#state.scanAttachments(id)].join(' ');
      return `lease ${id} ttl=${ttl} remaining=${remainingTtl} [${attached}]`;
    });
    return [...keys, ...leases].join('\n');
  }

  #describeAuth(): string {
    const { enabled, revision, users, roles } = this.#state.auth;
    return [
      `${enabled ? 'on' : 'off'} revision ${revision}`,
      ...[...users.values()].map(({ name, password, roles: roleNames, noPassword }) => {
        const stored =
          password === 'unknown' ? 'unknown' : Buffer.from(password).toString('latin1');
        return `user ${name} password=${stored} no-password=${noPassword} [${roleNames.join(' ')}]`;
      }),
      ...[...roles.values()].map(
        ({ name, permissions }) =>
          `role ${name} [${permissions.map(describePermission).join(', ')}]`,
      ),
    ].join('\n');
  }
}
