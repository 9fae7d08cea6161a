import { errorText } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { type DifferingMember, findBehind } from '../../clusters/differing-members.ts';
import type { Context } from '../../config/context.ts';
import { readHeader } from '../../etcd/client/header.ts';
import type { Problem } from '../core/readiness.ts';
import { ClientPorts, type ClientPortsOptions, tryEachPort } from '../peer/client-ports.ts';
import { switchoverFile } from '../records/switchover-record.ts';

/**
 * Returns the members that the service has found to differ. It stores and shares a difference as a text,
 * which names the member. A standby of one member has no other to offer, and gets only the warning.
 */
export function membersNamedIn(
  problems: readonly Pick<Problem, 'code' | 'text'>[],
  members: readonly Member[],
): readonly DifferingMember[] {
  const texts = problems.filter(({ code }) => code === 'STANDBY_DIFFERS').map(({ text }) => text);
  const isNamed = ({ name }: DifferingMember): boolean =>
    texts.some(text => new RegExp(`member ${RegExp.escape(name)}(?![\\w.-])`).test(text));
  return members.length < 2 ? [] : members.map(toDiffering).filter(isNamed);
}

/**
 * For a promotion without the service. Returns the members that have lost writes, and those that the
 * data directory names. Never rejects.
 */
export async function findDifferingMembers(
  context: Context,
  options: ClientPortsOptions,
  signal: AbortSignal,
): Promise<readonly DifferingMember[]> {
  using finder = new ClientPorts(context, options);
  const readRevision = async (member: Member): Promise<number> =>
    await tryEachPort(
      await finder.findFor(member),
      async client => (await readHeader(client, '' as ByteString)).revision,
    );
  const behind = (await findBehind(options.members, readRevision, signal)).map(toDiffering);
  const text = await readStoredDifference(context);
  const named = text ? membersNamedIn([{ code: 'STANDBY_DIFFERS', text }], options.members) : [];
  return [...behind, ...named.filter(({ name }) => !behind.some(each => each.name === name))];
}

async function readStoredDifference({ config, logger }: Context): Promise<string | undefined> {
  try {
    const { count = 0 } = (await switchoverFile(config.dataDir).read()) ?? {};
    return await config.dataDir.afterSwitchovers(count).standbyDiffers.read();
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'could not read the result of the last comparison');
    return undefined;
  }
}

function toDiffering({ id, name, clientUrls }: Member): DifferingMember {
  return { id: id.toString(16), name: name || id.toString(16), client_urls: clientUrls };
}
