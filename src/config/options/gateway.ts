import { APPLIES } from '../../base/model/configuration.ts';
import type { OptionTable } from '../option.ts';
import { count, listenAddress } from '../values.ts';

/** The gateway has ports of its own, so that it can share a file and a host with the service. */
export const GATEWAY_OPTIONS = {
  listenAddr: {
    schema: listenAddress.refine(value => URL.canParse(`http://${value}`), 'must be host:port'),
    default: '127.0.0.1:23790',
    placeholder: '<host:port>',
    help: "address on which the gateway listens for etcd's clients",
    commands: ['gateway'],
    appliesTo: APPLIES.pair,
  },
  metricsAddr: {
    schema: listenAddress.optional(),
    placeholder: '<host:port>',
    help: "address for the gateway's /livez, /readyz, /metrics and /status, in plain HTTP (default: none)",
    commands: ['gateway'],
    appliesTo: APPLIES.pair,
  },
  maxConnections: {
    schema: count,
    default: '10000',
    placeholder: '<n>',
    help: 'number of client connections beyond which the gateway rejects new ones',
    commands: ['gateway'],
    appliesTo: APPLIES.pair,
  },
} as const satisfies OptionTable;
