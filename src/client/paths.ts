// Builds the path and the query string of a request.

import { endpoints, type RouteName } from "../protocol/endpoints.ts";
import { queryText, type Value, type Values } from "./query.ts";

/** Builds a route's path and query string. Undefined query values are omitted. */
export function pathOf(name: RouteName, params: Values = {}, query: Values = {}): string {
  let path: string = endpoints[name].path;
  if (path.includes("/:")) {
    path = path.replace(
      /\/:([a-z]+)/g,
      (_, key: string) => `/${encodeURIComponent(String((params[key] as Value) ?? ""))}`,
    );
  }
  return path + queryText(query);
}
