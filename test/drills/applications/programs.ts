import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { findProgram } from '../../kit/find-program.ts';
import { runCommand } from '../../kit/run-command.ts';
import { canCreateSites, SITES_REQUIREMENT } from '../../kit/sites/supported.ts';
import { JAVA } from '../../mirror/sources/zookeeper/kit/jars.ts';
import { missingPatroniTools, PatroniPrograms } from '../patroni-programs.ts';

export const VAULT = findProgram('VAULT_BIN', ['vault']);
export const COREDNS = findProgram('COREDNS_BIN', ['coredns']);
const MODULE = fileURLToPath(new URL('clients', import.meta.url));

export function missingTools(): string[] {
  const found = {
    [SITES_REQUIREMENT]: canCreateSites(),
    'a JDK': JAVA,
    Maven: findProgram('MVN_BIN', ['mvn']),
    'vault on the PATH or in VAULT_BIN': VAULT,
    'coredns on the PATH or in COREDNS_BIN': COREDNS,
  };
  const missing = Object.entries(found).flatMap(([tool, isFound]) => (isFound ? [] : [tool]));
  return [...missing, ...missingPatroniTools()];
}

/** The programs that all runs share. */
export class Programs implements AsyncDisposable {
  readonly etcd: EtcdBinaries;
  readonly #dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-applications-'));
  readonly goClients: string = join(this.#dir, 'clients');
  #patroni: Promise<PatroniPrograms> | undefined;

  constructor(etcd: EtcdBinaries) {
    this.etcd = etcd;
  }

  async build(): Promise<void> {
    const env = { ...process.env, GOWORK: 'off' };
    await runCommand('go', ['build', '-buildvcs=false', '-o', this.goClients], {
      cwd: MODULE,
      env,
    });
  }

  patroni(): Promise<PatroniPrograms> {
    this.#patroni ??= PatroniPrograms.install();
    return this.#patroni;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    rmSync(this.#dir, { recursive: true, force: true });
    (await this.#patroni)?.[Symbol.dispose]();
  }
}
