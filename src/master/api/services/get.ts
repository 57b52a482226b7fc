// GET /v1/services and /v1/services/:service.

import type { Service } from "../../../core/services/service.ts";
import { unknownService } from "../../../core/services/names.ts";
import type { State } from "../../../core/state.ts";
import type { ServiceDetailView } from "../../../protocol/services/service-views.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { serviceDetail, serviceView } from "./view.ts";
import { waitUntilDone } from "./waiting.ts";

export async function handleServices(
  context: ApiContext,
  { query, reply }: Call<"services">,
): Promise<RouteResponse<"services">> {
  const { master } = context;
  const { items } = await waitUntilDone(context, { ms: query.wait ?? 0, response: reply.raw }, () =>
    readState(master, (state) => ({
      items: servicesByName(state).map((one) => serviceView(master, state, one)),
      done: state.services.size > 0,
    })),
  );
  return { items };
}

export function servicesByName(state: State): Service[] {
  return [...state.services.values()].sort((a, b) => (a.record.name < b.record.name ? -1 : 1));
}

export function handleService(
  { master }: ApiContext,
  { params }: Call<"service">,
): Promise<ServiceDetailView> {
  return readState(master, (state, time) =>
    serviceDetail(master, state, findService(state, params.service), time),
  );
}

/** @throws SkeinError `unknown_service` */
export function findService(state: State, name: string): Service {
  const found = state.services.get(name);
  if (found) return found;
  throw toError(unknownService(state, name));
}
