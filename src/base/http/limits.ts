/*
 * The limits of every listener: the HTTP port, the admin socket, the learner's peer port, and in
 * replica mode the peer ports that the standby's members connect to.
 */

/** Connections per listener. An etcd member opens about eight to a peer. */
export const MAX_CONNECTIONS = 512;
/** The time allowed for a TLS handshake, for a request's headers, between two requests, and between two chunks of a body. */
export const IDLE_MS = 5_000;
/** The time allowed for a whole request body. */
export const BODY_MS = 60_000;
/** Pipelined requests that may wait on one connection. Node.js keeps parsing them while an earlier one is served. */
export const MAX_PIPELINED = 16;

/** Options for `createServer` of node:http and node:https. */
export const SERVER_OPTIONS = {
  maxHeaderSize: 16 * 1024,
  handshakeTimeout: IDLE_MS,
  headersTimeout: IDLE_MS,
  keepAliveTimeout: IDLE_MS,
  // Node.js cannot exempt a snapshot upload from this timeout, so requests.ts enforces BODY_MS instead.
  requestTimeout: 0,
  connectionsCheckingInterval: 1_000,
} as const;
