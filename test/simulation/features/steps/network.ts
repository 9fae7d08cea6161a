import assert from 'node:assert/strict';
import { type IncomingMessage, request } from '../../edge/http.ts';
import { ADMIN_TOKEN } from '../../edge/unused.ts';
import { Host } from '../../machine/host.ts';
import type { Failure } from '../../machine/network.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Service } from '../../world/service.ts';
import type { Stage } from '../../world/stage.ts';
import { type Machine, machineOf, serviceOf } from './machines.ts';

/* Ports, firewalls, and the service's HTTP API. */

export const LEARNER_PORT = 2390;
/** As in world/gateways.ts, which can be loaded only in the bundle. */
export const GATEWAY_PORT = 23_790;

export const TO_LEARNER = /^s\d:2390/;
export const TO_PEER_PORT = /^a\d:2380/;

/** Fails the requests whose `host:port/path` matches, and resets the primary's connections. */
export const firewall =
  (...rules: (readonly [target: RegExp, failure: Failure])[]): Action =>
  async ({ world }) => {
    world.network.failureOf = (host, call, target) =>
      call === 'request' && host !== world.console
        ? rules.find(([pattern]) => pattern.test(target))?.[1]
        : undefined;
    for (const member of world.primary.members)
      member.after(0, () => {
        for (const socket of member.sockets) socket.destroy();
      });
    await world.sleep(100);
  };

/** Another program listens at the port during the actions. */
export const withPortTaken =
  (machine: Machine, port: number, ...actions: Action[]): Action =>
  async stage => {
    const service = machineOf(stage, machine);
    const program = new Host(service.network, 'another program', service.address);
    program.machine = service;
    program.start();
    program.listeners.set(port, socket => socket.destroy());
    await inTurn(...actions)(stage);
    program.crash();
  };

/** Calls a service's HTTP port. With a body, the request is a POST with the admin token. */
export function callApi(service: Service, path: string, body?: object): Promise<IncomingMessage> {
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': 'application/json' };
  const options = body ? { method: 'POST', headers } : { method: 'GET', headers: {} };
  return new Promise((resolve, reject) =>
    request(`http://${service.options['http-listen']}${path}`, options)
      .on('response', resolve)
      .on('error', reject)
      .end(body && JSON.stringify(body)),
  );
}

/** Returns the body of the response. */
export async function post(stage: Stage, path: string, body = {}) {
  const response = await callApi(serviceOf(stage), path, body);
  return JSON.parse(String(await response.readAll()));
}

export const readyzIs =
  (expected: number): Action =>
  async stage =>
    assert.equal((await callApi(serviceOf(stage), '/readyz')).statusCode, expected);
