// @module-tag nightly
// @module-tag foreign-program
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { helperProgram } from '../../kit/sites/helper.ts';
import { Namespace } from '../../kit/sites/namespace.ts';
import { CONFIGURATIONS, HOSTNAME, resolvConfOf } from './kit/configurations.ts';

const ASK_BOTH = fileURLToPath(new URL('kit/ask-both.ts', import.meta.url));
const SET_HOSTNAME = `sysctl -q kernel.hostname=${HOSTNAME} && exec "$@"`;

describe("Go's resolver and ours, with real files and sockets", {
  tags: ['sites'],
  timeout: 120_000,
}, () => {
  test.each(Object.entries(CONFIGURATIONS))('%s', async (_, configuration) => {
    const { hosts, expected, expectedOfGo = expected } = configuration;
    await using namespace = await Namespace.create();
    namespace.writeEtc('hosts', [hosts]);
    namespace.writeEtc('resolv.conf', [resolvConfOf(configuration)]);
    const output = await namespace.run([
      ...['unshare', '--uts', 'sh', '-c', SET_HOSTNAME, 'sh'],
      ...[process.execPath, '--import=tsx', ASK_BOTH],
      ...[await helperProgram(), JSON.stringify(configuration)],
    ]);
    expect(JSON.parse(output)).toEqual({ go: expectedOfGo, ours: expected });
  });
});
