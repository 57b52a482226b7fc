// A name, a route and a function each lead to at most one service.

import type { ServedFunction, ServiceRoute } from "../../protocol/model/services.ts";
import { listed } from "../../text/format.ts";
import { byText } from "../classes.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { State } from "../state.ts";

const namesShown = 20;

export function unknownService(state: State, name: string): Refusal {
  const names = [...state.services.keys()].toSorted(byText);
  const known =
    names.length === 0
      ? "There are no services."
      : `Available services: ${listed(names, namesShown)}.`;
  return refuse(
    "unknown_service",
    `No service or function is named ${JSON.stringify(name)}. ${known}`,
  );
}

export function routeConflict(
  state: State,
  name: string,
  routes: readonly ServiceRoute[],
): Refusal | undefined {
  const wanted = new Set(routes.map(({ host, path }) => host + path));
  for (const { record } of state.services.values()) {
    if (record.name === name || record.removed) continue;
    const taken = record.routes.find(({ host, path }) => wanted.has(host + path));
    if (!taken) continue;
    const message = `Service ${record.name} already has the route ${taken.host}${taken.path}.`;
    const hint = `Choose another route, or deploy to that service with --name ${record.name}.`;
    return refuse("conflict", message, { hint });
  }
  return undefined;
}

/** Returns a clause that names the other service, if one has any of the functions. */
export function functionConflict(
  state: State,
  name: string,
  functions: readonly ServedFunction[],
): string | undefined {
  const wanted = new Set(functions.map((one) => one.name));
  for (const { record } of state.services.values()) {
    if (record.name === name || record.removed) continue;
    const taken = record.versions
      .filter(({ number }) => number === record.current || number === record.next)
      .flatMap((version) => version.functions ?? [])
      .find((one) => wanted.has(one.name));
    if (taken) return `service ${record.name} already has the function ${taken.name}`;
  }
  return undefined;
}
