// GET /v1/services/:service/why. The core explains what the journal shows. This file adds what only a master
// knows: whether it hears a gateway, whether the secrets can still be opened, and where replicas listen.

import { listed } from "../../../core/explain/explain.ts";
import type { Service } from "../../../core/services/service.ts";
import { jobOf, servesOf, targetOf } from "../../../core/services/replicas.ts";
import { serviceState } from "../../../core/services/status.ts";
import type { State } from "../../../core/state.ts";
import type { Serves } from "../../../protocol/model.ts";
import type { ServiceWhyView } from "../../../protocol/services/service-views.ts";
import { exposureText } from "../../../protocol/services/service-words.ts";
import { unseal } from "../../access/sealing.ts";
import { look } from "../../deciding/loop/ask.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findService } from "./get.ts";
import { explained, exposedOf } from "./view.ts";

/** Something that keeps calls from a service, and the step that removes it. */
export interface Obstacle {
  readonly text: string;
  readonly step: ServiceWhyView["change"][number];
}

export function handleServiceWhy(
  { master }: ApiContext,
  { params }: Call<"serviceWhy">,
): Promise<ServiceWhyView> {
  return look(master, (state, time) => {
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

export function missingGateway({ services }: Pick<Master, "services">): Obstacle | undefined {
  if (!services.term?.lacksGateway) return undefined;
  const step = {
    text: "Start a gateway, unless one runs and is cut off.",
    command: "skein gateway",
  };
  return { text: "The leader hears from no gateway, so calls may not reach any service.", step };
}

/** Looks at the version whose settings the next deploy keeps. */
export function lostSecrets(
  { token }: Pick<Master, "token">,
  state: State,
  service: Service,
): Obstacle | undefined {
  const { name, versions, removed } = service.record;
  const version = targetOf(service) ?? versions.at(-1);
  if (!version || removed) return undefined;
  const lost = unopenedIn(servesOf(jobOf(state, version)), token);
  if (lost.length === 0) return undefined;
  const flags = lost.map((variable) => ` --env ${variable}`).join("");
  return {
    text: `No replica of ${name} can start until you set ${listed(lost)} again: a restore or a new key has replaced the key that sealed ${lost.length === 1 ? "its value" : "their values"}.`,
    step: {
      text: "Set the values again, here from your own environment.",
      command: `skein service set ${name}${flags}`,
    },
  };
}

/** The overview asks twice a second about every service. A version and a master's token never change. */
const unopened = new WeakMap<Serves, readonly string[]>();

function unopenedIn(serves: Serves, token: string): readonly string[] {
  const names =
    unopened.get(serves) ??
    Object.entries(serves.env)
      .filter(([name, sealed]) => unseal(token, name, sealed) === undefined)
      .map(([name]) => name)
      .sort();
  unopened.set(serves, names);
  return names;
}
