import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { gatewaySteps } from '../../src/cli/setup/init-gateway.ts';
import { kitStep } from '../../src/cli/setup/init-steps.ts';
import { loadConfig } from '../../src/config/load.ts';
import { fileListOf, type WrittenGateway } from '../../src/init/gateway-files.ts';
import { kitFolderOf } from '../../src/init/kit-plan.ts';

vi.mock(import('../../src/config/systemd.ts'), async original => {
  const systemd = await original();
  return { ...systemd, installedUnitOf: systemd.unitOf };
});
vi.mock(import('../../src/cli/terminal/verbose.ts'), () => ({
  details: <T>(...items: readonly T[]) => items,
}));

/** Returns what `init --verbose` prints for the gateway and the kit, on a host with systemd. */
function commandsFor(out: string): string[] {
  const gateway: WrittenGateway = {
    kind: 'written',
    file: '',
    fileList: fileListOf(out),
    listenAddr: '',
    dataDir: '',
    passwordFile: '',
    login: { needsPassword: false, scripts: [] },
    identities: {},
    unsigned: [],
    rejecting: [],
  };
  return [
    ...gatewaySteps(gateway, { ...loadConfig({}, {}), config: out }).flat(),
    ...kitStep({ folder: kitFolderOf(out), isBoundToHost: false }, out),
  ].flatMap(line => (line.startsWith(' ') ? line.trim() : []));
}

test('without a name, the commands are those that the guide runs', () => {
  const guide = readFileSync('docs/2-set-up/standby.md', 'utf8');
  const commands = commandsFor('/etc/etcd-syncer/config.yaml');
  expect(commands).toHaveLength(5);
  for (const command of commands)
    expect(guide.replaceAll(/10\.1\.0\.[56]|\$host/g, 'HOST')).toContain(command);
});

test('a named configuration has its own files and units', () => {
  expect(commandsFor('/etc/etcd-syncer/k8s.yaml')).toEqual([
    'tar -cPT /etc/etcd-syncer/k8s.gateway.files | ssh HOST tar -xP',
    'ssh HOST systemctl enable --now etcd-syncer-gateway@k8s',
    'scp -rp /etc/etcd-syncer/k8s.emergency-kit HOST:/etc/etcd-syncer/',
    'ssh HOST etcd-syncer status --config=/etc/etcd-syncer/k8s.emergency-kit/config.yaml',
    'ssh HOST systemctl enable --now etcd-syncer-kit@k8s.timer',
  ]);
});
