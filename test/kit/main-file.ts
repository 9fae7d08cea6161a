import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** The program's entry point, unless a test has replaced it (test-bundle.ts). */
export function mainFile(): string {
  return process.env.TEST_PROGRAM ?? join(ROOT, 'dist', 'cli', 'main.js');
}

export const MAIN = mainFile();

/** The environment in which commands find only the services and files under `dir`. */
export function servicesUnder(dir: string): Record<string, string> {
  return { XDG_RUNTIME_DIR: dir, ETCD_SYNCER_SEARCH_ROOT: dir };
}

/** Keeps the services of concurrent tests, and the developer's own, from finding each other. */
export const NO_LOCAL_SERVICES = servicesUnder('/nonexistent');

/** Keeps the AWS SDK from asking Amazon, or a cloud's metadata address. Nothing listens on this port. */
export const NO_CLOUD = {
  AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CA_BUNDLE: '',
  AWS_CONFIG_FILE: '/nonexistent',
  AWS_SHARED_CREDENTIALS_FILE: '/nonexistent',
};

/** The developer's settings for etcdctl must not lead a command to a real cluster. */
const NO_ETCDCTL = Object.fromEntries(
  Object.keys(process.env).flatMap(name =>
    name.startsWith('ETCDCTL_') ? [[name, undefined]] : [],
  ),
);

/** The host's extra CAs must not decide a test, and reading them would slow down every start. */
export function programEnvironment(added: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  return {
    ...process.env,
    NODE_EXTRA_CA_CERTS: undefined,
    ...NO_ETCDCTL,
    ...NO_LOCAL_SERVICES,
    ...NO_CLOUD,
    ...added,
  };
}
