import type { Command } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { EMPTY_BYTES, fromByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { contextOf } from '../config/context.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import type { DestinationConfig } from '../config/options/destination.ts';
import { requireEndpoints } from '../config/required.ts';
import { openSourceClient } from '../config/source-client.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readWriters } from '../mirror/guards/refuse-reversed.ts';
import { firstRevision, judgeRevisions, readRevisions } from '../mirror/guards/revisions.ts';
import { seatKey } from '../mirror/ha/leader-key.ts';
import { withoutDestination } from '../mirror/ha/learner-record.ts';
import { answer, sideLogger } from './answering.ts';
import { addOptions, configOf } from './command-options.ts';
import { quoted, restoreCommands, type StandbyMember } from './next-commands.ts';

const EXAMPLES = `
Examples:
  etcd-syncer lift --config=/etc/etcd-syncer/config.yaml

It runs none of the commands and changes nothing. Run it when every etcd-syncer of the pair has been stopped: what is written
to the standby behind the snapshot is lost there. See "Lift the revision of a standby" in docs/procedures.md.`;

const FILE = 'standby.db';

/** The commands, in their order. */
interface Lift {
  /** Commands to run while the members are running. */
  readonly save: readonly string[];
  /** One command for each member, to run when all have been stopped. */
  readonly restore: readonly string[];
}

export function liftCommand(parent: Command): void {
  addOptions(parent.command('lift'), 'run')
    .description("print the commands that raise the standby's revision far above the source's")
    .option('--json', 'print them as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown>) => {
      const config = configOf(options);
      if (config.mode === 'replica') {
        const text =
          'lift is for --mode=mirror: in replica mode the standby already has the revisions of the source';
        throw new SyncerError('CONFIG_INVALID', text);
      }
      requireEndpoints('dest', config);
      const logger = sideLogger(config);
      using destination = await openDestinationClient(contextOf(config, logger));
      using source =
        config.sourceEndpoints.length === 0
          ? undefined
          : await openSourceClient(contextOf(config, logger));
      const revisions = await readRevisions(config, source, destination);
      const { state, text } = judgeRevisions(revisions.source, revisions.destination);
      const target = firstRevision(revisions.source, undefined);
      const commands =
        state === 'high'
          ? { save: [], restore: [] }
          : await commandsFor(config, destination, target, target - revisions.destination);
      const forPeople = state === 'high' ? `Nothing is to be done: ${text}.\n` : textOf(commands);
      answer(options, { state, commands }, () => forPeople);
    });
}

/** Errors: those of the client and of membersOf. */
async function commandsFor(
  config: DestinationConfig,
  client: EtcdClient,
  target: number,
  by: number,
): Promise<Lift> {
  const etcdctl = ['etcdctl', ...ctlFlagsOf(config, client).map(quoted)].join(' ');
  const records = await seatRecords(config, client);
  return {
    save: [
      ...records.map(([key, value]) => `${etcdctl} put ${quoted(key)} ${quoted(value)}`),
      `${etcdctl} snapshot save ${FILE}`,
    ],
    restore: restoreCommands(FILE, await membersOf(client), {
      token: `revision-${target}`,
      flags: [`--bump-revision=${by}`, '--mark-compacted'],
    }),
  };
}

/** With --ha: the record of the replicas' seat, as it will hold in the new cluster, too. Errors: those of the client. */
async function seatRecords(
  { checkpointPrefix }: DestinationConfig,
  client: EtcdClient,
): Promise<readonly (readonly [key: string, value: string])[]> {
  const { checkpoints } = await readWriters(client, checkpointPrefix);
  const found = await Promise.all(
    checkpoints.map(({ clusterId }) => {
      const key = seatKey(utf8ToByteString(checkpointPrefix), clusterId);
      return client.range({ key: fromByteString(key) });
    }),
  );
  return found
    .flatMap(({ kvs }) => kvs ?? [])
    .map(({ key, value }) => [
      Buffer.from(key ?? EMPTY_BYTES).toString('utf8'),
      withoutDestination(value ?? EMPTY_BYTES),
    ]);
}

/** Returns the voting members that have been started at least once. Errors: CONFIG_INVALID, those of the client. */
async function membersOf(client: EtcdClient): Promise<readonly StandbyMember[]> {
  const { members } = await client.memberList();
  const found = (members ?? []).flatMap(({ name, peerURLs, isLearner }) =>
    name && peerURLs && peerURLs.length > 0 && isLearner !== true
      ? [{ name, peerUrls: peerURLs }]
      : [],
  );
  if (found.length > 0) return found;
  const text = `${client.endpoint} lists no members, as \`etcd grpc-proxy\`: name members in --dest-endpoints`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** How etcdctl reaches the destination as we do. It asks for the password. */
function ctlFlagsOf(
  { destCacert, destCert, destKey }: DestinationConfig,
  client: EtcdClient,
): string[] {
  const flags = { cacert: destCacert, cert: destCert, key: destKey, user: client.user };
  const given = Object.entries(flags).filter(([, value]) => value !== undefined && value !== '');
  return [`--endpoints=${client.endpoint}`, ...given.map(([flag, value]) => `--${flag}=${value}`)];
}

function textOf({ save, restore }: Lift): string {
  return `1. Every etcd-syncer of this pair has been stopped, and nothing else writes to the standby. Save what it holds:

  ${save.join('\n  ')}

2. Stop all members of the standby, and move their data directories away. On each, with a copy of the file:

  ${restore.join('\n\n  ')}

3. Start all members, then every etcd-syncer.
`;
}
