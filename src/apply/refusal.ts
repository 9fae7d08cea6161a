/**
 * etcd rejected the request at apply time, so nothing changed. The message is a short form of
 * etcd's own error.
 */
export class Refusal extends Error {
  constructor(reason: string) {
    super(reason);
    this.name = 'Refusal';
  }
}
