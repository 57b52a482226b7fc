// POST /v1/tenants:erase: checks that a tenant may be erased, begins the erasure, and waits for its end (A20).
//
// The check reads all of the tenant's jobs, and may outlast a request. A repeat of the request joins it.

import { hash } from "node:crypto";
import { appOfJob } from "../../../core/apps/scope.ts";
import { present } from "../../../core/invariants.ts";
import type { State } from "../../../core/state.ts";
import { checkErasureLevel, schedulesOf } from "../../../core/tenancy/erase.ts";
import {
  erasureKey,
  type ErasedCounts,
  type ErasureTarget,
} from "../../../core/tenancy/erasure.ts";
import { isErasedBy } from "../../../core/tenancy/fence.ts";
import { checkNeeded, checkUndos } from "../../../core/tenancy/obstacles.ts";
import type { Clock } from "../../../lib/clock.ts";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { ErasureView } from "../../../protocol/routes/tenant-routes.ts";
import { isAmong, type Bearer } from "../../access/bearer.ts";
import { Erasures } from "../../controllers/erasure/erasures.ts";
import { countRows } from "../../controllers/erasure/outbox-rows.ts";
import {
  descendantsOf,
  erasureRound,
  pagesOfTenant,
  requireWholeArchive,
} from "../../controllers/erasure/rounds.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { requireLead } from "../http/final-answers.ts";
import { JsonText, type ApiContext, type Call, type RouteResponse } from "../http/handler.ts";
import { waiterOf } from "../jobs/waiter.ts";
import { sentKeyOf } from "../resends/receipts.ts";
import { expiryOfCopies } from "./copies.ts";

type Body = Call<"eraseTenant">["body"];

export function openErasures({ master, clock }: ApiContext): void {
  const { loop, log } = master;
  master.erasures = new Erasures({ loop, clock, log, round: (key) => erasureRound(master, key) });
}

export async function handleEraseTenant(
  context: ApiContext,
  call: Call<"eraseTenant">,
): Promise<RouteResponse<"eraseTenant">> {
  const { master, clock } = context;
  const { bearer, body, query } = call;
  const erasures = present(master.erasures, "the erasures of a serving master");
  const until = clock.now() + query.wait;
  const target = master.loop.peek((state) => targetOf(state, call));
  const [key, own] = [erasureKey(target), callOf(call)];
  const known = master.loop.peek((state) => state.erasures.get(key));
  if (own === undefined || !known?.calls.includes(own)) {
    const found = await beginOnce(context, call, { target, until });
    if (!found) return pending(viewOf(target, nothing), "The tenant's jobs are being checked.");
    if (body.dryRun) return { ...viewOf(target, found), done: true };
  }
  for (let isFirst = true; ; isFirst = false) {
    const next = erasures.nextRound(key).then(() => true);
    if (isFirst) erasures.hurry(key);
    const hasEnded = await within(clock, until, next);
    await requireLead(context);
    const erasure = await readState(master, (state) => state.erasures.get(key));
    const view = viewOf(target, erasure?.erased ?? nothing);
    if (erasure?.ended) return { ...view, done: true, ...expiryOf(master, erasure.ended.wall) };
    const obstacle = erasures.obstacleOf(key);
    if (hasEnded && obstacle?.error) throw obstacle.error;
    const waiter = master.loop.peek((state) => waiterOf(state, bearer, query)?.attempt);
    // The calling task may hold the only permit with which an undo could run (F15).
    if (waiter && obstacle?.job) master.waits.note(waiter, obstacle.job);
    if (!hasEnded || !erasure || erasures.isStopped) return pending(view, obstacle?.text);
  }
}

/** Identifies the client's call. The result is the same for all requests of one call, although their waits differ. */
function callOf(call: Call<"eraseTenant">): string | undefined {
  const key = sentKeyOf(call);
  return key && hash("sha256", JSON.stringify([call.bearer.name, key, call.body]), "base64url");
}

/** @throws SkeinError `forbidden`, `conflict`, `not_yet` */
function targetOf(state: State, call: Call<"eraseTenant">): ErasureTarget {
  const { bearer, body, query } = call;
  const { tenant } = body;
  const tooOld = checkErasureLevel(state);
  if (tooOld) throw toError(tooOld);
  const target = { tenant, app: appOf(state, call) };
  const caller = waiterOf(state, bearer, query)?.job;
  if (caller && isErasedBy(state, target, caller)) {
    const message = `Job ${caller.id} cannot erase tenant ${JSON.stringify(tenant)}, because it would itself be cancelled and erased.`;
    const hint =
      "Erase from a job that has no tenant and is not a child of the tenant's jobs. A task enqueues one with `tenant: null`.";
    throw new SkeinError("conflict", message, { hint });
  }
  return target;
}

/**
 * Returns the app to which the erasure is limited. A caller must not mistake the erasure of one app's jobs for that of
 * the entire tenant.
 */
function appOf(state: State, call: Call<"eraseTenant">): string | null {
  const { tenant, app } = call.body;
  const own = ownAppOf(state, call.bearer);
  // The apps may change while a call repeats its request.
  const calls = state.erasures.get(erasureKey({ tenant, app: own ?? app ?? null }))?.calls;
  if (calls?.includes(callOf(call) ?? "")) return own ?? app ?? null;
  if (own === null) {
    if (app === undefined || state.apps.has(app)) return app ?? null;
    const hint = "`skein app list` shows the apps.";
    throw new SkeinError("not_found", `Nothing was erased. There is no app ${app}.`, { hint });
  }
  if (app === own || (app === undefined && state.apps.keys().every((one) => one === own)))
    return own;
  throw new SkeinError(
    "forbidden",
    `Nothing was erased. This caller may erase only in app ${own}, and the tenant may have jobs in other apps.`,
    {
      hint: `To erase it in all apps, use an operator's token or \`skein tenant erase\`. To erase only this app's share, pass app: ${JSON.stringify(own)} (--app).`,
    },
  );
}

/** The task of an app can delete each of that app's jobs anyway. */
function ownAppOf(state: State, bearer: Bearer): string | null {
  if (bearer.scope) return bearer.scope.app;
  if (isAmong(bearer, may.operate)) return null;
  const job = state.jobs.get(bearer.taskToken?.job ?? 0);
  const app = job && appOfJob(job.spec);
  if (app !== undefined) return app;
  throw new SkeinError(
    "forbidden",
    "Only the tasks of an app can erase a tenant with their task token.",
    {
      hint: "Give the client a token with the role `app` or `operator`.",
    },
  );
}

/** The outcomes that no request has taken yet, by what was asked. */
const beginnings = new WeakMap<Master, Map<string, Promise<ErasedCounts>>>();
const unclaimedMs = 60_000;

/** Returns undefined if the time is over first. */
async function beginOnce(
  context: ApiContext,
  call: Call<"eraseTenant">,
  { target, until }: { readonly target: ErasureTarget; readonly until: number },
): Promise<ErasedCounts | undefined> {
  const { master, clock } = context;
  const all = beginnings.get(master) ?? new Map<string, Promise<ErasedCounts>>();
  beginnings.set(master, all);
  const name = JSON.stringify([target, call.body, callOf(call)]);
  const beginning = all.get(name) ?? begin(context, call, target);
  all.set(name, beginning);
  const settled = Promise.allSettled([beginning]);
  const forget = () => void (all.get(name) === beginning && all.delete(name));
  // Even a request without a wait must usually learn of a refusal.
  if (await within(clock, Math.max(until, clock.now() + 1_000), settled)) {
    forget();
    return beginning;
  }
  void settled.then(() => clock.after(unclaimedMs, forget));
  return undefined;
}

/** A dry run returns the counts of what would be erased. Otherwise this begins the erasure, and returns zero counts. */
async function begin(
  { master }: ApiContext,
  call: Call<"eraseTenant">,
  target: ErasureTarget,
): Promise<ErasedCounts> {
  const { bearer: actor, body } = call;
  const key = erasureKey(target);
  const isOpen = master.loop.peek(({ erasures }) => erasures.get(key)?.ended === null);
  const jobs = isOpen && !body.dryRun ? 0 : await checkJobs(master, target, body);
  if (body.dryRun) {
    const schedules = await readState(master, (state) => schedulesOf(state, target).length);
    return { jobs, schedules, outboxRows: await countRows(master, target) };
  }
  const asked = { waivesUndos: body.undos === "waive", call: callOf(call), actor };
  await propose(master, { kind: "beginErasure", ...target, ...asked });
  master.erasures?.hurry(key);
  return nothing;
}

/**
 * Returns the number of jobs in a dry run, and otherwise 0. An undo that becomes due after this check will run.
 * @throws SkeinError `conflict`
 */
async function checkJobs(master: Master, target: ErasureTarget, { undos, dryRun }: Body) {
  const { archive } = master;
  requireWholeArchive(archive, target);
  const found = new Set<number>();
  for await (const rows of pagesOfTenant(archive, target)) {
    const refusal = await readState(
      master,
      (state) =>
        checkNeeded(state, target, rows) ?? (undos ? undefined : checkUndos(state, target, rows)),
    );
    if (refusal) throw toError({ ...refusal, message: `Nothing was erased. ${refusal.message}` });
    if (dryRun)
      for (const job of [...rows, ...(await descendantsOf(archive, rows))]) found.add(job.number);
  }
  return found.size;
}

const nothing: ErasedCounts = { jobs: 0, schedules: 0, outboxRows: 0 };

function viewOf({ tenant, app }: ErasureTarget, counts: ErasedCounts): ErasureView {
  return { tenant, ...(app !== null && { app }), done: false, ...counts, copiesExpireAt: null };
}

function pending(view: ErasureView, waitsFor = "The tenant's jobs are being removed."): JsonText {
  return new JsonText(JSON.stringify({ ...view, waitsFor }), 202);
}

function expiryOf({ history, snapshots, checkpoints, store }: Master, wall: number) {
  const facts = {
    historyBySize: history.keptBySize,
    isFailing: (snapshots.failure ?? checkpoints?.facts.failure) !== undefined,
    hasCheckpoints: checkpoints !== undefined,
    store: store?.facts(),
  };
  return expiryOfCopies(facts, wall);
}

async function within<T>(clock: Clock, until: number, work: Promise<T>): Promise<T | undefined> {
  const over = Promise.withResolvers<undefined>();
  const leftMs = until - clock.now();
  if (leftMs <= 0) return undefined;
  const cancel = clock.after(leftMs, () => over.resolve(undefined));
  return Promise.race([work, over.promise]).finally(cancel);
}
