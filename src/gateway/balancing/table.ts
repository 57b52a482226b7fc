// Resolves a name, a function or a route to a service in one routing table (G1).

import type { Table } from "../../protocol/services/gateway-views.ts";

export interface RouteMatch {
  readonly service: string;
  /** The route's own path, such as "/api". */
  readonly path: string;
}

export class Directory {
  readonly table: Table;
  readonly #services = new Set<string>();
  readonly #functions = new Map<string, string>();
  /** By host, with the longest path first. The host "" stands for the gateway's own addresses. */
  readonly #routes = new Map<string, RouteMatch[]>();

  constructor(table: Table) {
    this.table = table;
    for (const { name: service, routes, versions } of table.services) {
      this.#services.add(service);
      for (const { functions } of versions) {
        for (const { name } of functions) this.#functions.set(name, service);
      }
      for (const { host, path } of routes) {
        const ofHost = this.#routes.get(host) ?? [];
        ofHost.push({ service, path });
        this.#routes.set(host, ofHost);
      }
    }
    for (const routes of this.#routes.values())
      routes.sort((a, b) => b.path.length - a.path.length);
  }

  /**
   * A standby or a former leader may send an older table, which is ignored. A table from another journal is always
   * accepted.
   */
  isReplacedBy({ journalId, index, rewound }: Table): boolean {
    return journalId !== this.table.journalId || index >= this.table.index || rewound === true;
  }

  /** The names that can be called, sorted. */
  get names(): readonly string[] {
    return [...new Set([...this.#services, ...this.#functions.keys()])].sort();
  }

  hasService(name: string): boolean {
    return this.#services.has(name);
  }

  serviceOf(fn: string): string | undefined {
    return this.#functions.get(fn);
  }

  hasHost(host: string): boolean {
    return this.#routes.has(host);
  }

  /** `host` is in lower case and has no port. `path` has no query. The longest match wins. */
  route(host: string, isOwnHost: boolean, path: string): RouteMatch | undefined {
    const named = this.#match(host, path);
    const own = isOwnHost ? this.#match("", path) : undefined;
    return own && own.path.length > (named?.path.length ?? 0) ? own : named;
  }

  #match(host: string, path: string): RouteMatch | undefined {
    return this.#routes.get(host)?.find((route) => covers(route.path, path));
  }
}

/** A route covers whole segments: "/api" covers "/api/users", but not "/apiary". */
function covers(route: string, path: string): boolean {
  if (route === "/") return true;
  return path.startsWith(route) && (path.length === route.length || path[route.length] === "/");
}
