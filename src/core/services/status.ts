// Derives the status of a service: its state, the outcome of a deploy, and the target of a rollback.

import { refuse, type Refusal } from "../refusal.ts";
import type { Service } from "./service.ts";
import type { State } from "../state.ts";
import { isHealthy, isLeaving, jobOf, needsRoom, replicasOf, stays } from "./replicas.ts";
import { targetOf, versionOf, type Replica } from "./replicas.ts";
import { hasRoomSoon } from "./fit.ts";

/** Whether all replicas of the target are ready, or as many as fit. */
export function isComplete(state: State, service: Service, all: readonly Replica[]): boolean {
  const target = targetOf(service);
  if (!target) return false;
  const { next, replicas } = service.record;
  const own = all.filter((one) => one.version === target.number && stays(one));
  const ready = own.filter(isHealthy).length;
  if (ready >= Math.max(replicas.wanted, next === 0 ? 0 : 1)) return true;
  if (ready === 0 || !own.some(needsRoom)) return false;
  if (!own.every((one) => isHealthy(one) || needsRoom(one))) return false;
  return !all.some(isLeaving) && !hasRoomSoon(state, jobOf(state, target));
}

export function serviceState(state: State, service: Service) {
  const { current, next, removed, completeSince, replicas } = service.record;
  if (removed) return "removing";
  if (current === 0) return next === 0 ? "failed" : "starting";
  if (next !== 0 && completeSince < 0) return "deploying";
  if (replicas.wanted === 0) return "asleep";
  const all = replicasOf(state, service);
  if (all.filter(isHealthy).length >= replicas.wanted) return "ready";
  // Replicas that start for the first time are no cause for concern.
  const isNew = (one: Replica) => one.state === "starting" && one.record === undefined;
  return all.filter(stays).every((one) => isHealthy(one) || isNew(one)) ? "starting" : "short";
}

/** The version that a rollback without a number restores. During a rollback, it is the target of that rollback. */
export function rollbackTarget({ record }: Service): number | null {
  const { current, next, versions } = record;
  if (next !== 0) return current === 0 ? null : Math.min(current, next);
  return versions.findLast((one) => one.wasCurrent && one.number < current)?.number ?? null;
}

/** The outcome of the deploy or rollback that created or selected this version. */
export function deployOutcome(
  state: State,
  service: Service,
  version: number,
): "done" | "pending" | Refusal {
  const { name, current, removed } = service.record;
  if (removed) return refuse("conflict", `${name} is being removed.`);
  const target = targetOf(service);
  if (target?.number === version) {
    return isComplete(state, service, replicasOf(state, service)) ? "done" : "pending";
  }
  const { kind = "replaced", text = "" } = versionOf(service, version)?.failure ?? {};
  if (kind === "replaced" || kind === "taken_back") {
    const what = kind === "replaced" ? "has been replaced" : "was rolled back";
    const now = target ? ` The target is now v${target.number}.` : "";
    const hint = `See the change history: skein service get ${name}`;
    return refuse("conflict", `${name} v${version} ${what}.${now}`, { hint });
  }
  const runs = replicasOf(state, service).some((one) => one.version === current && isHealthy(one));
  const rest =
    current === 0
      ? ""
      : ` v${current} ${runs ? "is still running" : "remains the current version"}.`;
  const message = `${name} v${version} did not start: ${text}.${rest}`;
  if (kind === "conflict") return refuse("conflict", message, { hint: renameHint });
  const hint = kind === "no_room" ? `skein worker list` : `skein logs ${name} --version ${version}`;
  return refuse("start_failed", message, { hint, failure: kind });
}

export const renameHint = "Give the task another name, or remove the other service.";
