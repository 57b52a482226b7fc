// What `skein status` and the overview say about services.

import type { Service } from "../../../core/service.ts";
import { isHealthy, replicasOf } from "../../../core/services/replicas.ts";
import { serviceState } from "../../../core/services/status.ts";
import type { State } from "../../../core/state.ts";
import type { StatusView } from "../../../protocol/views.ts";
import type { Master } from "../../parts.ts";
import { explained } from "./view.ts";
import { lostSecrets, missingGateway } from "./why.ts";

type Problem = Readonly<{ level: "warn" | "bad"; text: string; hint: string; link: string }>;

/** The most services that are reported. */
const shownMax = 3;

/** The number of services in each state that has any. */
export function serviceCounts(state: State): NonNullable<StatusView["services"]> {
  const counts: NonNullable<StatusView["services"]> = {};
  for (const service of state.services.values()) {
    const word = serviceState(state, service);
    counts[word] = (counts[word] ?? 0) + 1;
  }
  return counts;
}

/** The worst come first. */
export function serviceProblems(master: Master, state: State, time: number): Problem[] {
  const services = [...state.services.values()].filter(({ record }) => !record.removed);
  const problems = services
    .flatMap((service) => problemOf(master, state, service, time) ?? [])
    .sort((a, b) => Number(b.level === "bad") - Number(a.level === "bad"))
    .slice(0, shownMax);
  const missing = services.length > 0 && missingGateway(master);
  if (!missing) return problems;
  const { text, step } = missing;
  return [{ level: "bad", text, hint: step.command, link: "/services" }, ...problems];
}

function problemOf(
  master: Master,
  state: State,
  service: Service,
  time: number,
): Problem | undefined {
  const { name } = service.record;
  const link = `/services/${name}`;
  const lost = lostSecrets(master, state, service);
  if (lost) return { level: "bad", text: lost.text, hint: lost.step.command, link };
  const word = serviceState(state, service);
  if (word !== "failed" && word !== "short") return undefined;
  const serves = replicasOf(state, service).some(isHealthy);
  const text = `Service ${explained(master, state, service, time).verdict}`;
  return { level: serves ? "warn" : "bad", text, hint: `skein why ${name}`, link };
}
