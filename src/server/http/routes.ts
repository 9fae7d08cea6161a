import type { IncomingMessage, ServerResponse } from 'node:http';

/**
 * Access level of a route: open = anybody who reaches the port; operator = holders of the token or of a client
 * certificate, and callers on the admin socket. Routes that change state, or stream the log, are for operators.
 */
type Access = 'open' | 'operator';

/** One method and path that the HTTP port answers. HEAD is answered as GET, without the body. */
export interface Route {
  readonly method: 'GET' | 'POST';
  /** The whole path, without query. */
  readonly path: string;
  readonly access: Access;
  /**
   * May answer at any time, or stream. An exception is answered as JSON `{code, message}` if nothing was sent yet.
   */
  handle(request: IncomingMessage, response: ServerResponse): void | Promise<void>;
}

/** The routes of a port, by path and method. */
export class RouteTable {
  readonly #routes = new Map<string, Map<string, Route>>();

  /** Throws for a route that is there already: two parts want the same path. */
  add(route: Route): void {
    const byMethod = this.#routes.get(route.path) ?? new Map<string, Route>();
    if (byMethod.has(route.method)) throw new Error(`${route.method} ${route.path} is taken`);
    byMethod.set(route.method, route);
    this.#routes.set(route.path, byMethod);
  }

  /** The route; the methods that the path has instead; undefined when there is no such path. */
  find(method: string, path: string): Route | readonly string[] | undefined {
    const byMethod = this.#routes.get(path);
    return byMethod?.get(method === 'HEAD' ? 'GET' : method) ?? (byMethod && [...byMethod.keys()]);
  }

  get paths(): readonly string[] {
    return [...this.#routes.keys()];
  }
}
