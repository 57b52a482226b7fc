// Decides which declaration of a limit is in effect (S21). Every use includes a declaration, and the newest one that is
// still deployed wins. So old workers cannot restore an old limit during a deploy, but a rollback does once the new
// workers have left.
//
// That holds within an app. Between apps, the strictest values hold, because their deploys are unrelated: one team must
// not lift the limit that another has promised to its provider, whether they share the name on purpose or not.

import { limits } from "../../protocol/limits.ts";
import type { Rate } from "../../protocol/model.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import { isSameLimit, type LimitDeclaration } from "../../protocol/model/call-limits.ts";
import { isLive, type Definition } from "../apps/app.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { JobSettings, State, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import type { Declared, Offer, Source } from "./ledger.ts";

export function checkLimitsLevel(state: State): Refusal | undefined {
  return checkLevel(state, levelOf("limitDeclared"), "limits on calls");
}

export function checkDeclarations(state: State, { tasks }: Manifest): Refusal | undefined {
  const known = new Map<string, { readonly task: string; readonly limit: LimitDeclaration }>();
  for (const { name: task, uses = [], gang } of tasks) {
    if (gang && uses.length > 0) return gangRefusal();
    for (const { limit } of uses) {
      const other = known.get(limit.name);
      known.set(limit.name, { task, limit });
      if (!other || isSameLimit(other.limit, limit)) continue;
      const message = `Tasks ${other.task} and ${task} use different limits that are both named ${limit.name}.`;
      return refuse("invalid", message, { hint: "Define the limit once, and import it." });
    }
  }
  return known.size > 0 ? checkLimitsLevel(state) : undefined;
}

export function gangRefusal(): Refusal {
  return refuse(
    "invalid",
    "A gang cannot use limits, because its members cannot wait separately.",
    {
      hint: "Invoke the gang from a task that uses the limit in a step, or give it a concurrency key.",
    },
  );
}

/** The source of the limits in a task's `uses`. `createdTime` is that of its job. */
export function sourceOfTask(state: State, spec: JobSettings, createdTime: number): Source {
  const definition = spec.code.kind === "app" && state.definitions.get(spec.task);
  return definition ? sourceOfDefinition(definition) : { ...noSource, time: createdTime };
}

export function sourceOfDefinition({ app, version }: Definition): Source {
  return { ...noSource, app: app.name, version: version.name, time: version.seenTime };
}

/** The source of the limits of a step that runs on this worker. */
export function sourceOfStep(
  { apps }: State,
  { spec, createdTime }: { readonly spec: JobSettings; readonly createdTime: number },
  { info: { app }, number, registeredTime }: Worker,
): Source {
  const version = app && spec.code.kind === "app" && apps.get(app.name)?.versions.get(app.version);
  if (!version) return { ...noSource, time: createdTime };
  const { name, seenTime: time } = version;
  return { app: app.name, version: name, time, worker: number, workerTime: registeredTime };
}

const noSource: Source = { app: "", version: "", time: 0, worker: 0, workerTime: 0 };

/** The declaration that would be in effect after this one was offered. */
export function winnerOf(state: State, limit: LimitDeclaration, source: Source): LimitDeclaration {
  const known = state.ledger.limits.get(limit.name);
  return known ? (changedBy(state, { limit, source }, known) ?? known).limit : limit;
}

/** Returns undefined if the offer changes nothing. */
function changedBy(state: State, offered: Offer, known: Declared): Declared | undefined {
  const before = known.offers ?? [known];
  if (!isDeployed(state, offered))
    return before.every((one) => outranks(state, offered, one)) ? offered : undefined;
  const own = before.find(({ source }) => source.app === offered.source.app);
  const others = before.filter((one) => one !== own && isDeployed(state, one));
  const winner = own && !outranks(state, offered, own) ? own : offered;
  if (winner === own && others.length === before.length - 1) return undefined;
  if (others.length === 0) return winner;
  const limit = others.reduce((sofar, other) => strictest(sofar, other.limit), winner.limit);
  return { limit, source: winner.source, offers: [...others, winner] };
}

function isDeployed({ apps }: State, { source }: Offer): boolean {
  const version = apps.get(source.app)?.versions.get(source.version);
  return version !== undefined && isLive(version);
}

function strictest(a: LimitDeclaration, b: LimitDeclaration): LimitDeclaration {
  const concurrency = Math.min(a.concurrency ?? Infinity, b.concurrency ?? Infinity);
  const rate = a.rate && b.rate ? withinBoth(a.rate, b.rate) : (a.rate ?? b.rate);
  return { ...a, ...(concurrency < Infinity && { concurrency }), ...(rate && { rate }) };
}

/** The lower average is not enough, because 3,000 per minute allows more than 100 in a second. */
function withinBoth(a: Rate, b: Rate): Rate {
  const count = Math.min(a.count, b.count);
  const periodFor = (rate: Rate) => Math.ceil(rate.perMs / Math.floor(rate.count / count));
  return { count, perMs: Math.max(periodFor(a), periodFor(b)) };
}

/** A newer app replaces even an equal declaration, which would otherwise yield to older workers once its own have left. */
function outranks(state: State, offered: Offer, known: Offer): boolean {
  if (offered.source.app === "" && isSameLimit(offered.limit, known.limit)) return false;
  const [own, other] = [rankOf(state, offered), rankOf(state, known)];
  const at = own.findIndex((one, i) => one !== other[i]);
  return (own[at] ?? 0) > (other[at] ?? 0);
}

/**
 * A hosted app's version does not cover its code, so within one version the younger process wins. A tie goes to the
 * stricter limit, or the two would replace each other with every call.
 */
function rankOf({ apps, workers, away }: State, { limit, source }: Offer): number[] {
  const { concurrency = Infinity, rate } = limit;
  const strictness = [-concurrency, rate ? -rate.count / rate.perMs : -Infinity];
  if (source.app === "") return [1, source.time, 0, ...strictness];
  const version = apps.get(source.app)?.versions.get(source.version);
  const runs = workers.get(source.worker)?.registeredTime === source.workerTime;
  const workerTime = runs && !away.has(source.worker) ? source.workerTime : -1;
  return [version && isLive(version) ? 2 : 0, source.time, workerTime, ...strictness];
}

export function declare(turn: Turn, limit: LimitDeclaration, source: Source): void {
  const { state } = turn;
  const known = state.ledger.limits.get(limit.name);
  const declared = known ? changedBy(state, { limit, source }, known) : { limit, source };
  if (!declared) return;
  const isFull = !known && state.ledger.limits.size >= limits.declaredLimitsMax;
  const forgets = isFull ? unusedLimit(state) : "";
  emit(turn, { kind: "limitDeclared", v: 1, ...declared, forgets });
}

/** Returns the name of a limit that can be evicted, or "". Its next use declares it again. */
function unusedLimit({ ledger, waiters }: State): string {
  const used = new Set(waiters.stepCounts.keys());
  for (const { limit } of ledger.buckets.values()) used.add(limit);
  for (const name of ledger.limits.keys()) if (!used.has(name)) return name;
  return "";
}
