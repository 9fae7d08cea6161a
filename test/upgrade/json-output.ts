import { join } from 'node:path';
import { binariesFor } from '../kit/binaries.ts';
import { runCommand } from '../kit/run-command.ts';
import { BULK, Sample } from './sample.ts';

/** Maps each path, such as `pairs[].index`, to its JSON type. */
export type Fields = Readonly<Record<string, string>>;

export const CONFIGURATIONS = ['raft', 'watch', 'zookeeper', 'replica', 'failed-over'] as const;
type Configuration = (typeof CONFIGURATIONS)[number];

/**
 * Fields that depend on timing, or appear only when something is wrong, such as a nearly full disk.
 * The type of a setting's value depends on the option.
 */
const VARYING = /^(findings\[\]\.code|warnings\[\]|progress|leases\.|settings\[\]\.value$)/;

/** Runs every command that prints JSON on a restored sample, and returns the fields of each. */
export async function listJsonFields(
  configuration: Configuration,
  program?: string,
): Promise<Record<string, Fields>> {
  await using sample = await Sample.restore(`10dfc38/${configuration}`, program);
  if (configuration === 'failed-over') return await listRoleChangeFields(sample);
  const syncer = await sample.run();
  await syncer.caughtUp();
  // Plant a difference, so that `check` prints the fields that describe one.
  if (configuration !== 'replica') await sample.destination.put(`${BULK.prefix}1000`, 'changed');
  const fields: Record<string, Fields> = {};
  for (const [name, args] of Object.entries(await commandsFor(configuration, sample))) {
    const { exitCode, stdout, stderr } = await sample.command([...args, '--json']);
    const expected = name.startsWith('check') ? 1 : 0;
    if (exitCode !== expected)
      throw new Error(`${name} exited with ${exitCode}: ${stdout}${stderr}`);
    // `log dump` prints one object per line.
    const json = name === 'log dump' ? (stdout.split('\n')[0] ?? '') : stdout;
    fields[name] = stableFieldsOf(json);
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

async function commandsFor(
  configuration: Configuration,
  sample: Sample,
): Promise<Record<string, readonly string[]>> {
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

async function commandsOfRaft(sample: Sample): Promise<Record<string, readonly string[]>> {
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
