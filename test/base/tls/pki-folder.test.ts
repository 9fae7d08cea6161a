import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type PortFiles, readPkiFolder } from '../../../src/base/tls/pki-folder.ts';

function folderWith(names: readonly string[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-syncer-pki-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of names) writeFileSync(join(folder, name), '');
  return folder;
}

const crt = (...names: string[]): string[] => names.flatMap(name => [`${name}.crt`, `${name}.key`]);
const pem = (...names: string[]): string[] =>
  names.flatMap(name => [`${name}.pem`, `${name}-key.pem`]);

test.for([
  {
    layout: 'kubeadm',
    client: crt('ca', 'healthcheck-client'),
    peer: crt('ca', 'peer'),
    others: crt('server'),
  },
  {
    layout: 'k3s and RKE2',
    client: crt('server-ca', 'client'),
    peer: crt('peer-ca', 'peer-server-client'),
    others: crt('server-client'),
  },
  {
    layout: 'Kubespray',
    client: pem('ca', 'admin-b.example'),
    peer: pem('ca', 'member-b.example'),
    others: ['admin-a.example.pem', ...pem('node-a.example')],
  },
  { layout: 'a Kubespray node', client: ['ca.pem', ...pem('node-a')], peer: ['ca.pem'] },
  { layout: 'Talos', client: crt('ca', 'admin'), peer: crt('ca', 'peer'), others: crt('server') },
  { layout: 'cert-manager', client: ['ca.crt', ...crt('tls')], peer: ['ca.crt', ...crt('tls')] },
])('the files of $layout are found', ({ client, peer, others = [] }) => {
  const folder = folderWith([...client, ...peer, ...others]);
  const namesOf = ({ ca, caKey, pair }: PortFiles): string[] =>
    [ca, caKey, pair?.cert, pair?.key].flatMap(path => path?.slice(folder.length + 1) ?? []);
  const found = readPkiFolder(folder, 'source');
  expect([found.client, found.peer].map(namesOf)).toEqual([client, peer]);
});

test('the error for an unknown or missing folder names the flags', () => {
  const folder = folderWith(['root.pem']);
  expect(() => readPkiFolder(folder, 'dest')).toThrow('--dest-cacert, --dest-cert and --dest-key');
  expect(() => readPkiFolder(join(folder, 'none'), 'dest')).toThrow('folder of --dest-pki');
});
