import { once } from 'node:events';
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HTTP_LISTEN_PATH } from '../src/server/http/admin-socket.ts';
import { DataDir } from '../src/storage/data-dir/data-dir.ts';
import { servicesUnder } from '../test/kit/main-file.ts';
import { startSource } from './clusters.ts';
import { REPLICA_MODE } from './contenders.ts';
import { untilReplicated } from './replica.ts';
import type { RecordStep } from './rounds.ts';
import { timeCommand } from './time-command.ts';
import type { Figures, ScenarioOptions } from './types.ts';

const CONFIGURATIONS = 15;

/** Each configuration has a stand-in for its service, with the options and the status of one real pair. */
export async function measureStatusOfHost(
  options: ScenarioOptions,
  record: RecordStep,
): Promise<Figures> {
  const { status, stored, listen } = await recordService(options);
  using host = mkdtempDisposableSync(join(tmpdir(), 'etcd-syncer-host-'));
  await using services = new AsyncDisposableStack();
  const add = async (name: string): Promise<void> => {
    const [file, dataDir] = [join(host.path, `${name}.yaml`), new DataDir(join(host.path, name))];
    const text = `${stored.replaceAll(/^(name|data-dir):.*\n/gm, '')}name: ${name}\ndata-dir: ${dataDir}\n`;
    writeFileSync(file, text.replaceAll(/^#.*\n/gm, ''), { mode: 0o600 });
    mkdirSync(dataDir.path, { mode: 0o700 });
    await dataDir.options.write(`${text}config: ${file}`);
    services.use(await dataDir.lock());
    const server = createServer(({ url }, response) =>
      response.end(JSON.stringify(url === HTTP_LISTEN_PATH ? { listen } : { ...status, name })),
    );
    await once(services.use(server).listen(dataDir.adminSocket), 'listening');
  };
  const time = (flags: readonly string[], expected: RegExp): Promise<Figures> =>
    timeCommand(options.build, ['status', ...flags], expected, servicesUnder(host.path));

  await add('pair-1');
  record('one', await time([], /^Primary /m), []);
  for (let number = 2; number <= CONFIGURATIONS; number += 1) await add(`pair-${number}`);
  record(`one of ${CONFIGURATIONS}`, await time(['--name=pair-1'], /^Primary /m), ['one']);
  const rows = new RegExp(`(^pair-\\d+ +good .*\\n){${CONFIGURATIONS}}`, 'm');
  record(`all ${CONFIGURATIONS}`, await time(['--all'], rows), ['one']);
  return {};
}

async function recordService(options: ScenarioOptions) {
  await using source = await startSource(options);
  await using replica = await REPLICA_MODE.start(options, source, {}, ['--history-retention=24h']);
  await untilReplicated(source, replica);
  const { syncer } = replica;
  await syncer.until(({ verdict }) => verdict.state === 'good');
  const stored = readFileSync(new DataDir(syncer.dataDir).options.path, 'utf8');
  return { status: await syncer.status(), stored, listen: syncer.httpListen };
}
