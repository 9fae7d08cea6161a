import { freePort } from './ports.ts';

/** A server's port. */
export interface Port {
  /** The number on the server's machine. */
  readonly own: number;
  /** The number at which the test reaches it on 127.0.0.1. */
  readonly local: number;
}

/** Where a test's server runs: on loopback, or on a host of a site (see sites/README.md). */
export interface Machine {
  /** Precedes a command to run it on the machine. */
  readonly launcher: readonly string[];
  readonly listenAddress: string;
  /** The addresses or names that the machine's servers advertise. */
  readonly advertised: readonly string[];
  /** Allocates a port for a server. It is the usual one unless the machine is shared. */
  openPort(usual: number): Promise<Port>;
}

export const LOOPBACK: Machine = {
  launcher: [],
  listenAddress: '127.0.0.1',
  advertised: ['127.0.0.1'],
  async openPort() {
    const port = await freePort();
    return { own: port, local: port };
  },
};

export function advertisedUrls({ advertised }: Machine, scheme: string, port: number): string[] {
  return advertised.map(host => `${scheme}://${host}:${port}`);
}
