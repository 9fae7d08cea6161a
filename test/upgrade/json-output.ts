import { join } from 'node:path';
import { binariesFor } from '../kit/binaries.ts';
import { runCommand } from '../kit/run-command.ts';
import { BULK, DATA, LEASED, Sample } from './sample.ts';

/** Maps each path, such as `pairs[].index`, to its JSON type. */
export type Fields = Readonly<Record<string, string>>;

type Commands = Record<string, readonly string[]>;

/** The commands that need a sample of 3c29ab0, and no running instance. */
const WITHOUT_INSTANCE = {
  history: historyCommands,
  'old-source-writes': async sample => ({
    'failback --dry-run': ['failback', '--dry-run', ...sample.runFlags()],
    'failback --yes': ['failback', '--yes', ...sample.runFlags()],
  }),
  'adopting-overwrite': async sample => {
    const overwrite = `--overwrite=${await sample.destination.clusterId()}`;
    return { adopt: ['adopt', overwrite, '--force', '--yes', ...sample.runFlags()] };
  },
  'promoting-standby-only': async ({ destination }) => {
    // The command would otherwise wait minutes for the lease's client.
    await destination.call('lease/revoke', { ID: (await destination.get(LEASED))?.lease });
    // A report lists only the options that a resumed promotion can still apply.
    return standbyOnly(
      '--bump-limit=0',
      '--lease-grace=5',
      `--dest-endpoints=${destination.clientUrl}`,
    );
  },
  'replica-promoting-standby-only': async ({ destination }) =>
    standbyOnly('--mode=replica', '--bump-revision=1000', `--standby-peers=${destination.peerUrl}`),
} satisfies Record<string, (sample: Sample) => Promise<Commands>>;
type StoppedSample = keyof typeof WITHOUT_INSTANCE;

export const CONFIGURATIONS = [
  ...(['raft', 'watch', 'zookeeper', 'replica', 'failed-over'] as const),
  ...(['rehearsing', 'replica-rehearsing'] as const),
  ...(Object.keys(WITHOUT_INSTANCE) as StoppedSample[]),
];
type Configuration = (typeof CONFIGURATIONS)[number];

/**
 * Fields that depend on timing, or appear only when something is wrong, such as a nearly full disk.
 * The type of a setting's value depends on the option.
 */
const VARYING =
  /^(findings\[\]\.code|(plan\.)?warnings\[\]|progress|leases\.|unrenewed_leases|settings\[\]\.value$)/;

/** Runs every command that prints JSON on a restored sample, and returns the fields of each. */
export async function listJsonFields(
  configuration: Configuration,
  program?: string,
): Promise<Record<string, Fields>> {
  if (configuration in WITHOUT_INSTANCE) {
    await using sample = await Sample.restore(`3c29ab0/${configuration}`, program);
    return await listFields(sample, await WITHOUT_INSTANCE[configuration as StoppedSample](sample));
  }
  if (configuration.endsWith('rehearsing')) {
    await using sample = await Sample.restore(`0061478/${configuration}`, program);
    return await listRehearsalFields(sample);
  }
  await using sample = await Sample.restore(`10dfc38/${configuration}`, program);
  if (configuration === 'failed-over') return await listRoleChangeFields(sample);
  const syncer = await sample.run();
  await syncer.caughtUp();
  // Plant a difference, so that `check` prints the fields that describe one.
  if (configuration !== 'replica') await sample.destination.put(`${BULK.prefix}1000`, 'changed');
  return await listFields(sample, await commandsFor(configuration, sample));
}

async function listFields(sample: Sample, commands: Commands): Promise<Record<string, Fields>> {
  const fields: Record<string, Fields> = {};
  for (const [name, args] of Object.entries(commands)) {
    const { exitCode, stdout, stderr } = await sample.command([...args, '--json']);
    const expected = name.startsWith('check') ? 1 : 0;
    if (exitCode !== expected)
      throw new Error(`${name} exited with ${exitCode}: ${stdout}${stderr}`);
    // `log dump` and `history` print one object per line.
    const lines = stdout.trim().split('\n');
    if (name === 'history')
      for (const line of lines) fields[`history: ${JSON.parse(line).type}`] = stableFieldsOf(line);
    else fields[name] = stableFieldsOf(name === 'log dump' ? (lines[0] ?? '') : stdout);
  }
  return fields;
}

/** Fails back, and then switches over. */
async function listRoleChangeFields(sample: Sample): Promise<Record<string, Fields>> {
  await sample.run(0, ['--after-promote']);
  const fields: Record<string, Fields> = {};
  for (const operation of ['failback', 'switchover'] as const) {
    await sample.untilReadyFor(operation);
    for (const flag of ['--dry-run', '--yes']) {
      const json = await sample.operate([operation, flag, '--json']);
      fields[`${operation} ${flag}`] = stableFieldsOf(json);
    }
  }
  return fields;
}

/** Ends the sample's rehearsal, and starts another. */
async function listRehearsalFields(sample: Sample): Promise<Record<string, Fields>> {
  const syncer = await sample.run();
  await syncer.until(({ phase }) => phase === 'rehearsing');
  const flags = ['--yes', ...sample.runFlags()];
  return await listFields(sample, {
    'promote --undo': ['promote', '--undo', ...flags],
    // The fields of `rehearse` are recorded under this name.
    'promote --rehearsal': ['rehearse', ...flags, ...sample.promotionFlags],
  });
}

async function commandsFor(configuration: Configuration, sample: Sample): Promise<Commands> {
  const run = sample.runFlags();
  const promote = ['promote', ...sample.operatorFlags()];
  return {
    preflight: ['preflight', ...run],
    ...(configuration === 'replica'
      ? {}
      : {
          'check --repair': ['check', '--repair', ...sample.checkFlags],
          probe: ['probe', '--count=2', ...sample.clusterFlags],
          resync: ['resync', '--dry-run', '--force', ...run],
        }),
    ...(configuration === 'raft' ? await commandsOfRaft(sample) : {}),
    'promote --dry-run': [...promote, '--dry-run'],
    promote: [...promote, '--leases-in-background'],
  };
}

async function commandsOfRaft(sample: Sample): Promise<Commands> {
  const file = join(sample.dir, 'backup.db');
  const source = sample.source.clientUrl;
  const { etcdctl } = await binariesFor('3.5');
  await runCommand(etcdctl, [`--endpoints=${source}`, 'snapshot', 'save', file]);
  const bootstrap = ['bootstrap', `--snapshot=${file}`, `--source-endpoints=${source}`];
  return {
    config: ['config', ...sample.runFlags()],
    lift: ['lift', ...sample.runFlags()],
    'log dump': ['log', 'dump', `--from-wal=${sample.source.dataDir}`],
    'snapshot inspect': ['snapshot', 'inspect', file],
    'bootstrap --dry-run': [
      ...bootstrap,
      ...['--dry-run', '--data-dir=second', `--dest-endpoints=${sample.destination.clientUrl}`],
    ],
    'bootstrap --standby-out': [
      ...bootstrap,
      ...['--standby-out=standby.db', '--data-dir=third'],
      `--initial-cluster=s1=${sample.destination.peerUrl}`,
    ],
  };
}

async function historyCommands(sample: Sample): Promise<Commands> {
  const { source } = sample;
  const dataDir = `--data-dir=${sample.dataDir()}`;
  const revision = (await source.get(`${DATA}followed`))?.modRevision;
  const endpoints = `--endpoints=${source.clientUrl}`;
  return {
    history: ['history', '--values', dataDir],
    restore: ['restore', `--revision=${revision}`, '--out=restored.db', dataDir],
    undo: ['undo', `--revisions=${revision}`, '--apply', endpoints, dataDir],
  };
}

function standbyOnly(...flags: string[]): Commands {
  return { 'promote --standby-only': ['promote', '--standby-only', '--accept-loss', ...flags] };
}

function stableFieldsOf(json: string): Fields {
  const fields = fieldsOf(JSON.parse(json), '');
  return Object.fromEntries(fields.filter(([path]) => !VARYING.test(path)));
}

function fieldsOf(value: unknown, path: string): [string, string][] {
  if (Array.isArray(value)) {
    return [[path, 'array'], ...value.flatMap(item => fieldsOf(item, `${path}[]`))];
  }
  if (typeof value !== 'object' || value === null) {
    return [[path, value === null ? 'null' : typeof value]];
  }
  return Object.entries(value).flatMap(([key, child]) =>
    fieldsOf(child, path === '' ? key : `${path}.${key}`),
  );
}
