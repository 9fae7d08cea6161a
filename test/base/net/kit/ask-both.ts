import { resolver } from '../../../../src/base/net/lookup.ts';
import { runCommand } from '../../../kit/run-command.ts';
import { type Configuration, serverAddress } from './configurations.ts';
import { NameServer } from './name-server.ts';
import { outcomeOf } from './outcome.ts';

/* Runs in a namespace of go-resolver.test.ts, and prints the outcomes of both resolvers. */

const [helper = '', json = ''] = process.argv.slice(2);
const { host, zones }: Configuration = JSON.parse(json);

async function withNewServers(ask: () => Promise<string>): Promise<string> {
  const listeners: Disposable[] = [];
  for (const [index, zone] of zones.entries())
    if (zone !== 'closed')
      listeners.push(await new NameServer(zone).listen(serverAddress(index), 53));
  const outcome = await ask();
  for (const listener of listeners) listener[Symbol.dispose]();
  return outcome.trim();
}

const go = await withNewServers(() => runCommand(helper, ['resolve', host]));
const ours = await withNewServers(() => outcomeOf(resolver, host));
resolver.cancel();
process.stdout.write(JSON.stringify({ go, ours }));
