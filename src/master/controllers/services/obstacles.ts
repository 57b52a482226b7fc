// Why a service does not answer. The core explains what the journal shows. This file adds what only a master
// knows: whether it hears a gateway, whether the secrets can still be opened, and what the pools are doing.

import { explainService, type ServiceExplanation } from "../../../core/services/explain.ts";
import { jobOf, needsRoom, replicasOf } from "../../../core/services/replicas.ts";
import { servesOf, targetOf } from "../../../core/services/replicas.ts";
import type { Service } from "../../../core/services/service.ts";
import type { State } from "../../../core/state.ts";
import type { Serves } from "../../../protocol/model.ts";
import type { ServiceWhyView } from "../../../protocol/services/service-views.ts";
import { listed } from "../../../text/format.ts";
import { unseal } from "../../access/sealing.ts";
import type { Master } from "../../wiring/parts.ts";
import { preparingReasons } from "../../workers/why-preparing.ts";
import { toolReasons } from "../../workers/why-tools.ts";

/** Something that prevents calls from reaching a service, and the action that removes it. */
export interface Obstacle {
  readonly text: string;
  readonly step: ServiceWhyView["change"][number];
}

/** The core's explanation, with what only a master knows about workers. */
export function explained(
  { sessions, pools }: Pick<Master, "sessions" | "pools">,
  state: State,
  service: Service,
  time: number,
): ServiceExplanation {
  const all = replicasOf(state, service);
  const waits = all.findLast(needsRoom);
  const machines = waits ? pools.newsFor(state, waits.job).map(({ text }) => text) : [];
  const builds = all.flatMap(({ job, task }) =>
    preparingReasons(sessions.conditions, state, job, task),
  );
  const ofEnvironment = [...(waits ? toolReasons(state, waits.job) : []), ...builds.slice(0, 1)];
  const [first, ...more] = [...machines, ...ofEnvironment.map(({ text }) => text)];
  const facts = {
    unhealthy: sessions.conditions.unhealthy(state),
    isWorkerComing: machines.length > 0,
  };
  const said = explainService(state, service, time, facts);
  if (first === undefined) return said;
  return { ...said, verdict: `${said.verdict} ${first}`, reasons: [...more, ...said.reasons] };
}

export function missingGateway({ services }: Pick<Master, "services">): Obstacle | undefined {
  if (!services.term?.lacksGateway) return undefined;
  const step = {
    text: "Start a gateway, or check the network if one is already running.",
    command: "skein gateway",
  };
  return {
    text: "No gateway is connected to the leader, so calls may not reach any service.",
    step,
  };
}

/** Reports the secrets that can no longer be unsealed, in the version whose settings the next deploy inherits. */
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
    text: `No replica of ${name} can start until you set ${listed(lost)} again: a restore or key rotation has replaced the key that encrypted ${lost.length === 1 ? "its value" : "their values"}.`,
    step: {
      text: "Set the values again. This command reads them from your environment.",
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
