import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Application, Client, Place } from './application.ts';
import { settingsAt } from './manual.ts';
import { VAULT } from './programs.ts';
import { Service } from './service.ts';

const SETUP_MS = 60_000;
/** A write that is forwarded to a lost node hangs. */
const WRITE_MS = 3_000;

/** One Vault cluster with a node at each site. A node works if it stores a secret at the primary. */
export const vault: Application = {
  name: 'Vault',
  restartKinds: ['tokens', 'locks'],
  create: async place => new VaultNode(place, (await place.host.openPort(8200)).local),
};

class VaultNode extends Service implements Client {
  readonly #place: Place;
  readonly #port: number;
  /** Set until the node is unsealed after a start. One that seals itself later needs an operator. */
  #isStarting = false;

  constructor(place: Place, port: number) {
    const { cities, host } = place;
    const config = cities.writeFile(`${settingsAt(place, 'Vault')}
      disable_mlock = true
      api_addr = "http://${host.address()}:8200"
      listener "tcp" {
        address = "0.0.0.0:8200"
        tls_disable = true
      }`);
    // Without a bus address, Vault's keyring library starts a D-Bus daemon.
    const env = ['env', `HOME=${cities.dir}`, 'DBUS_SESSION_BUS_ADDRESS=/dev/null'];
    super(host, [...env, VAULT ?? 'vault', 'server', `-config=${config}`]);
    this.#place = place;
    this.#port = port;
  }

  override start(): Promise<void> {
    this.#isStarting = true;
    return super.start();
  }

  async challenge(marker: string): Promise<() => Promise<boolean>> {
    const { cluster } = this.#place.cities.primary;
    return async () => {
      const { keys, root_token } = await this.#initialize();
      if (this.#isStarting) await this.#put('sys/unseal', { key: keys[0] });
      this.#isStarting = false;
      await this.#put(`cubbyhole/${marker}`, { marker }, root_token);
      const stored = await cluster.etcdctl(['get', '/vault/logical/', '--prefix', '--keys-only']);
      return stored.includes(`/${marker}\n`);
    };
  }

  async #initialize(): Promise<{ keys: string[]; root_token: string }> {
    const file = join(this.#place.cities.dir, 'vault-keys.json');
    if (!existsSync(file)) {
      const keys = await this.#put('sys/init', { secret_shares: 1, secret_threshold: 1 });
      writeFileSync(file, keys, { mode: 0o600 });
    }
    return JSON.parse(readFileSync(file, 'utf8'));
  }

  async #put(path: string, body: object, token = ''): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.#port}/v1/${path}`, {
      method: 'PUT',
      headers: { 'X-Vault-Token': token },
      body: JSON.stringify(body),
      // A redirect names an address that exists only inside the sites.
      redirect: 'error',
      signal: AbortSignal.timeout(token === '' ? SETUP_MS : WRITE_MS),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return text;
  }
}
