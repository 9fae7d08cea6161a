import { type MemberClient, refusalOf } from './client.ts';
import { PASSWORDS } from './generate-auth.ts';

/**
 * Caches each user's token until a server rejects it, so that some requests carry tokens from an
 * older auth revision.
 */
export class Callers {
  readonly #tokens = new Map<string, string>();

  /**
   * Returns the user's token, or undefined if auth is off, or the user does not exist or has no
   * password.
   */
  async token(user: string | undefined, member: MemberClient): Promise<string | undefined> {
    if (user === undefined) return undefined;
    const held = this.#tokens.get(user);
    if (held !== undefined) return held;
    for (const password of PASSWORDS) {
      try {
        const { token } = await member.call('Auth/Authenticate', { name: user, password });
        this.#tokens.set(user, String(token));
        return String(token);
      } catch (error) {
        if (!refusalOf(error).includes('authentication failed')) return undefined;
      }
    }
    return undefined;
  }

  /** Drops a token that a server has rejected. */
  forget(user: string): void {
    this.#tokens.delete(user);
  }
}
