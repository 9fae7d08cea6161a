// @module-tag nightly
// @module-tag drill

import { expect, test } from 'vitest';
import { wrapLines } from '../../src/cli/terminal/print.ts';
import { enableAuth, PASSWORD, PKI, printedCommand, setUp } from '../init/site.ts';
import { Authority } from '../kit/certs.ts';
import { createKubeadmFolder } from '../kit/etcd-pki.ts';

const [COLUMNS, ROWS] = [80, 24];
/** A slow machine shows more steps, and their progress. */
const STEP = /^[a-z]+ing .*\n/gm;
const USUAL_STEPS = 4;

test.each(['replica', 'mirror'])(
  'each operation on a small, healthy %s fits one screen',
  async mode => {
    const authority = await Authority.create('etcd-ca');
    const site = await setUp({
      hasPki: true,
      createPki: dir => createKubeadmFolder(dir, authority),
    });
    const [, lease] = (await site.source.etcdctl(['lease', 'grant', '600'])).split(' ');
    await site.source.etcdctl(['put', '/services/cart/10.0.0.7:80', 'up', `--lease=${lease}`]);
    await enableAuth(site.source);

    const run = async (...args: string[]): Promise<string> => {
      const { code, output } = await site.exec(args);
      expect(code, output).toBe(0);
      // A package has shorter paths than a test.
      const text = output
        .replaceAll(STEP, '')
        .replaceAll(site.dir, '/etc/etcd-syncer')
        .replaceAll(process.cwd(), '/usr/lib/etcd-syncer');
      const lines = [...wrapLines([text.trimEnd()], { columns: COLUMNS })];
      const steps = Math.min(output.match(STEP)?.length ?? 0, USUAL_STEPS);
      // A command stays on one line, which the terminal wraps.
      const rows = lines.reduce(
        (sum, line) => sum + (Math.ceil(line.length / COLUMNS) || 1),
        steps,
      );
      expect.soft(rows > ROWS ? lines : []).toEqual([]);
      return output;
    };

    const login = `--source-user=root:${PASSWORD}`;
    const nextSteps = await run(
      'init',
      ...site.endpoints,
      ...PKI,
      login,
      '--issue-certificates',
      `--mode=${mode}`,
    );
    await using _service = await site.serve(printedCommand(nextSteps, 'run'));
    await site.untilStatus(/^✓/m);
    await run('preflight');
    await run('rehearse', '--yes');
    await run('rehearse', '--end', '--yes');
    await run('rehearse', '--confirm-cleanup');
    await site.untilStatus(/^✓/m);

    for (const member of site.source.members) await member.stop('SIGKILL');
    await run('promote', '--accept-loss', '--dry-run');
    await run('promote', '--accept-loss');
    for (const member of site.source.members) await member.start();
    await site.untilStatus(/etcd-syncer failback/);
    await run('failback', '--dry-run');
    await run('failback', '--yes');
    if (mode === 'mirror') return;
    await site.untilStatus(/^✓/m);
    await run('switchover', '--dry-run');
    await run('switchover', '--yes');
  },
);
