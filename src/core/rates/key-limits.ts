// Decides the limit and the rate of a concurrency key (S17). Each task with unfinished jobs under a key has a claim on
// it, and the strictest claim holds, so no task can lift the limit of another.
//
// A claim is set by its task's newest job. If the task's definition declares the key, the claim follows that instead, so
// a deploy takes effect although the task gets no new job, and an old job cannot bring its old limit back.

import type { Concurrency, Rate } from "../../protocol/model.ts";
import type { ManifestTask } from "../../protocol/model/apps.ts";
import { anyNumber, isSlower } from "../../protocol/model/concurrency.ts";
import { countConcurrencyKey } from "../footprint.ts";
import { present } from "../invariants.ts";
import { keepsStrictestLimit } from "../masters/old-rules.ts";
import { keyChanged } from "../open-jobs.ts";
import type { JobSettings, KeyUse, State } from "../state.ts";
import { sumKey } from "../sums.ts";
import type { KeyClaim } from "./pace-state.ts";
import { changeKeyRate, holdKeyRate, releaseKeyRate } from "./rates.ts";

type Limits = Pick<Concurrency, "limit" | "rate">;

/** Called when a job with a key is created. */
export function addKeyUse(state: State, spec: JobSettings, concurrency: Concurrency): void {
  const { key, rate } = concurrency;
  const known = state.concurrency.get(key);
  const use = known ?? { limit: concurrency.limit, active: 0, jobs: 0 };
  if (known) sumKey(state, key, use, -1);
  else {
    state.concurrency.set(key, use);
    countConcurrencyKey(state, key, 1);
  }
  if (keepsStrictestLimit(state)) addClaim(state, use, spec, concurrency);
  const limits = use.claims ? limitsOf(state, key, use.claims) : concurrency;
  use.jobs++;
  use.limit = limits.limit;
  sumKey(state, key, use, 1);
  if (known) keyChanged(state, key);
  if (rate) holdKeyRate(state, key, limits.rate ?? rate);
  else if (limits.rate) changeKeyRate(state, key, limits.rate);
}

/** Called when a job with a key has ended. */
export function dropKeyUse(state: State, spec: JobSettings, { key, rate }: Concurrency): void {
  const use = present(state.concurrency.get(key), "concurrency key");
  sumKey(state, key, use, -1);
  use.jobs--;
  sumKey(state, key, use, 1);
  if (rate) releaseKeyRate(state, key);
  const claim = claimOf(use, claimantOf(spec));
  if (claim && --claim.jobs === 0) use.claims?.splice(use.claims.indexOf(claim), 1);
  enforceClaims(state, key, use);
}

/** Called once, when the feature level introduces claims. */
export function claimStoredKeys(state: State): void {
  for (const job of state.concurrency.size > 0 ? state.jobs.scan() : []) {
    if (job.ended !== "" || !job.kind.spec.concurrency) continue;
    const { spec } = job;
    const concurrency = present(spec.concurrency, "concurrency");
    const use = present(state.concurrency.get(concurrency.key), "concurrency key");
    addClaim(state, use, spec, concurrency);
  }
  for (const [key, use] of state.concurrency) enforceClaims(state, key, use);
}

/** Calls `redefine`, and gives all keys the limits of the new definitions before the deploy's workers get their jobs. */
export function followDefinitions(state: State, redefine: (state: State) => void): void {
  const before = declaredLimitsOf(state);
  redefine(state);
  // There may be a key for each of a million jobs, and most deploys change no limit.
  if (declaredLimitsOf(state) === before) return;
  for (const [key, use] of state.concurrency) enforceClaims(state, key, use);
}

function declaredLimitsOf({ definitions }: State): string {
  const declared = [...definitions].flatMap(([name, { task, fixedKeys }]) => {
    const { concurrency } = task;
    const isFixed = concurrency && fixedKeys.get(concurrency.key)?.includes(concurrency);
    return concurrency ? JSON.stringify([name, concurrency, isFixed]) : [];
  });
  return declared.toSorted().join();
}

export function claimOf({ claims }: KeyUse, claimant: string): KeyClaim | undefined {
  return claims?.find(({ task }) => task === claimant);
}

/** A submitted task may have the name of an app's task. No task's name has a space. */
function claimantOf({ code, task }: JobSettings): string {
  return code.kind === "app" ? task : `submitted ${task}`;
}

function addClaim(state: State, use: KeyUse, spec: JobSettings, own: Concurrency): void {
  const task = claimantOf(spec);
  const before = claimOf(use, task);
  const defined = state.definitions.get(task)?.task;
  const declared = defined && declarationOf(defined, spec, own.key);
  const { limit, rate } = declared || !before ? own : renewed(before, own, spec);
  const claim: KeyClaim = { task, jobs: (before?.jobs ?? 0) + 1, limit };
  if (rate) claim.rate = rate;
  if (declared) claim.declaredKey = declared.key;
  if (declared && (limit < declared.limit || isSlower(rate, declared.rate))) claim.isLowered = true;
  if (before && use.claims) use.claims[use.claims.indexOf(before)] = claim;
  else use.claims = use.claims?.concat(claim) ?? [claim];
}

/**
 * A job without a rate keeps the previous rate, and a job with only a rate keeps the previous limit. A retry repeats old
 * settings, so it never raises either.
 */
function renewed(before: Limits, own: Limits, { retryOf }: JobSettings): Limits {
  if (retryOf !== null) return stricter(before, own);
  const limit = own.limit === anyNumber && own.rate ? before.limit : own.limit;
  return { limit, rate: own.rate ?? before.rate };
}

/** Returns the definition's concurrency if this job's key is one that it declares. */
function declarationOf(
  { concurrency, keysFrom }: ManifestTask,
  spec: JobSettings,
  key: string,
): Concurrency | null {
  const source = keysFrom?.key;
  if (!source) return key === concurrency?.key ? concurrency : null;
  // A job from before the declaration has no `keysFrom`, and one with an explicit key has no source in it.
  const isFromField = spec.keysFrom && (spec.keysFrom.key ?? source).from === source.from;
  return isFromField && key.startsWith(source.prefix ?? "") ? concurrency : null;
}

function enforceClaims(state: State, key: string, use: KeyUse): void {
  if (!use.claims?.length) return;
  const { limit, rate } = limitsOf(state, key, use.claims);
  if (rate) changeKeyRate(state, key, rate);
  if (limit === use.limit) return;
  sumKey(state, key, use, -1);
  use.limit = limit;
  sumKey(state, key, use, 1);
  keyChanged(state, key);
}

const unlimited: Limits = { limit: anyNumber };

function limitsOf({ definitions }: State, key: string, claims: readonly KeyClaim[]): Limits {
  let limits = unlimited;
  for (const claim of claims) {
    const definition = definitions.get(claim.task);
    const declared = definition?.task.concurrency;
    const follows = declared && declared.key === claim.declaredKey;
    if (follows) limits = stricter(limits, declared);
    if (!follows || claim.isLowered) limits = stricter(limits, claim);
    for (const fixed of definition?.fixedKeys.get(key) ?? []) limits = stricter(limits, fixed);
  }
  return limits;
}

export function stricter(a: Limits, b: Limits): Limits {
  const rate: Rate | undefined = isSlower(b.rate, a.rate) ? b.rate : a.rate;
  return { limit: Math.min(a.limit, b.limit), rate };
}
