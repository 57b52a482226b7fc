// What `skein status` and the overview say about services.

import { isStuck } from "../../../core/explain/stuck.ts";
import type { Service } from "../../../core/services/service.ts";
import { explainService } from "../../../core/services/explain.ts";
import { isHealthy, needsRoom, replicasOf } from "../../../core/services/replicas.ts";
import { serviceState } from "../../../core/services/status.ts";
import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { explained, lostSecrets, missingGateway } from "../../controllers/services/obstacles.ts";
import type { Master } from "../../wiring/parts.ts";
import { raise } from "./raise.ts";

/** The most services that are reported. */
const shownMax = 3;

/** The worst come first. */
export function checkServices(master: Master, state: State, time: number): Alert[] {
  const services = servicesInUse(state);
  const alerts = worstOf(services, (service) => alertOf(master, state, service, time));
  const missing = services.length > 0 && missingGateway(master);
  if (!missing) return alerts;
  const { text, step } = missing;
  return [raise("NoGateway", text, { hint: step.command, link: "/services" }), ...alerts];
}

/** The alerts that the state alone shows. */
export function checkServicesInState(state: State, time: number): Alert[] {
  return worstOf(servicesInUse(state), (service) =>
    shortage(state, service, new Map(), () => explainService(state, service, time).verdict),
  );
}

function servicesInUse(state: State): Service[] {
  return [...state.services.values()].filter(({ record }) => !record.removed);
}

function worstOf(services: readonly Service[], find: (one: Service) => Alert | undefined): Alert[] {
  return services
    .flatMap((service) => find(service) ?? [])
    .sort((a, b) => Number(b.level === "bad") - Number(a.level === "bad"))
    .slice(0, shownMax);
}

function alertOf(master: Master, state: State, service: Service, time: number): Alert | undefined {
  const { name } = service.record;
  const link = `/services/${name}`;
  const lost = lostSecrets(master, state, service);
  if (lost) return { level: "bad", text: lost.text, hint: lost.step.command, link };
  const unhealthy = master.sessions.conditions.unhealthy(state);
  return shortage(state, service, unhealthy, () => explained(master, state, service, time).verdict);
}

function shortage(
  state: State,
  service: Service,
  unhealthy: ReadonlyMap<number, string>,
  verdictOf: () => string,
): Alert | undefined {
  const { name } = service.record;
  const link = `/services/${name}`;
  const word = serviceState(state, service);
  if (word === "ready" || word === "asleep") return undefined;
  const all = replicasOf(state, service);
  // A start or a deploy needs attention only if no worker could ever run the version.
  const waits = all.findLast(needsRoom);
  const isUnrecoverable = waits && isStuck(state, waits.job, unhealthy);
  if (word !== "failed" && word !== "short" && !isUnrecoverable) return undefined;
  // The verdict on a deploy begins with the version, and every other with the service's name.
  const text = `Service ${word === "deploying" ? `${name} ` : ""}${verdictOf()}`;
  const answers = all.some(isHealthy);
  const fields = { level: answers ? "warn" : "bad", hint: `skein why ${name}`, link } as const;
  // A failed start is only shown and not recorded, because whoever deploys sees it.
  if (word !== "short") return { text, ...fields };
  // A service that still responds is short of replicas during every upgrade of its workers.
  const pending = answers && { pendingMs: pastLimits.alertPlannedMs };
  return raise("ServiceShort", text, { about: name, ...fields, ...pending });
}
