// GET /v1/services/:service/why: what prevents calls from reaching a service, and which of its replicas are exposed.

import { serviceState } from "../../../core/services/status.ts";
import type { ServiceWhyView } from "../../../protocol/services/service-views.ts";
import { exposureText } from "../../../display/service-text.ts";
import { explained, lostSecrets, missingGateway } from "../../controllers/services/obstacles.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findService } from "./get.ts";
import { exposedOf } from "./view.ts";

export function handleServiceWhy(
  { master }: ApiContext,
  { params }: Call<"serviceWhy">,
): Promise<ServiceWhyView> {
  return readState(master, (state, time) => {
    const service = findService(state, params.service);
    const { verdict, reasons, change } = explained(master, state, service, time);
    const obstacles = [lostSecrets(master, state, service), missingGateway(master)].filter(
      (one) => one !== undefined,
    );
    const exposure = exposureText({
      name: params.service,
      exposed: exposedOf(master, state, service),
    });
    return {
      service: params.service,
      state: serviceState(state, service),
      verdict,
      reasons: [...obstacles.map(({ text }) => text), ...reasons, ...(exposure ? [exposure] : [])],
      change: [...obstacles.map(({ step }) => step), ...change],
    };
  });
}
