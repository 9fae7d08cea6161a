import type { IncomingMessage, ServerResponse } from 'node:http';

/**
 * `open` routes need no credentials. `operator` routes need the admin token, a client certificate
 * or the admin socket. Every route that changes state or streams the log is an `operator` route.
 */
type Access = 'open' | 'operator';

/** A request's sender, as an `open` route sees it. */
export interface Caller {
  /** True if it may use the `operator` routes. Only such a caller is told the names of keys. */
  isOperator(): boolean;
}

/** One method and path on the HTTP port. HEAD is handled as GET, without the body. */
export interface Route {
  readonly method: 'GET' | 'POST';
  /** The full path, without the query string. */
  readonly path: string;
  readonly access: Access;
  /**
   * May respond asynchronously, or stream. If it throws before anything was sent, the error is
   * returned as JSON `{code, message}`.
   */
  handle(request: IncomingMessage, response: ServerResponse, caller: Caller): void | Promise<void>;
}

/** The routes of a port, by path and method. */
export class RouteTable {
  readonly #routes = new Map<string, Map<string, Route>>();

  /** Throws if the method and path are already registered. */
  add(route: Route): void {
    const byMethod = this.#routes.get(route.path) ?? new Map<string, Route>();
    if (byMethod.has(route.method))
      throw new Error(`${route.method} ${route.path} is already registered`);
    byMethod.set(route.method, route);
    this.#routes.set(route.path, byMethod);
  }

  /**
   * Returns the route, or the allowed methods if only the method is wrong, or undefined if the path
   * is unknown.
   */
  find(method: string, path: string): Route | readonly string[] | undefined {
    const byMethod = this.#routes.get(path);
    return byMethod?.get(method === 'HEAD' ? 'GET' : method) ?? (byMethod && [...byMethod.keys()]);
  }

  get paths(): readonly string[] {
    return [...this.#routes.keys()];
  }
}
