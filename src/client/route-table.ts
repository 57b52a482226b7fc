// The public form of the table of endpoints.

import { endpoints, type Endpoints, type RouteName } from "../protocol/endpoints.ts";

type Address<Name extends RouteName> = readonly [
  method: Endpoints[Name]["method"],
  path: Endpoints[Name]["path"],
];

/** The method and the path of every route of the HTTP API, by name. */
export const addresses: { readonly [Name in RouteName]: Address<Name> } = Object.fromEntries(
  Object.entries(endpoints).map(([name, { method, path }]) => [name, [method, path]]),
) as never; // Object.fromEntries loses the types of the keys.
