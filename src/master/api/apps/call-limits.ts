// GET /v1/limits and DELETE /v1/limits/:limit/pauses, and what the metrics say about limits on calls.

import { usedAt } from "../../../core/call-limits/buckets.ts";
import { splitBucketId } from "../../../core/call-limits/ledger.ts";
import { byText } from "../../../core/classes.ts";
import type { State } from "../../../core/state.ts";
import type { LimitView } from "../../../protocol/apps/limit-routes.ts";
import { rateText } from "../../../protocol/units/rate.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { GaugeSample, Registry } from "../../health/metrics/registry.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";

export async function handleLimits({ master }: ApiContext): Promise<RouteResponse<"limits">> {
  const items = await readState(master, (state) => viewsOf(state, master.clock.wall()));
  return { items: items.toSorted((a, b) => byText(a.name, b.name)) };
}

/** An idle leader writes few batches, so the state's time may be seconds old. */
function viewsOf(state: State, wall: number): LimitView[] {
  const { ledger, waiters } = state;
  const time = state.time + Math.max(0, wall - state.wall);
  const views = new Map<string, LimitView>();
  for (const [name, { limit }] of ledger.limits) {
    const { per = "cluster", concurrency = null, rate } = limit;
    const unused = { running: 0, used: 0, waiting: 0, pauses: 0, pausedUntil: null };
    views.set(name, { name, per, concurrency, rate: rate ? rateText(rate) : null, ...unused });
  }
  for (const bucket of ledger.buckets.values()) {
    const view = views.get(bucket.limit);
    const rate = ledger.limits.get(bucket.limit)?.limit.rate;
    if (!view) continue;
    view.running += bucket.active;
    if (rate) view.used += usedAt(bucket, rate, time);
    if (bucket.pausedUntil <= time) continue;
    const until = new Date(state.wall + bucket.pausedUntil - state.time).toISOString();
    if (view.pauses++ === 0 || until > (view.pausedUntil ?? "")) view.pausedUntil = until;
  }
  for (const { position, members } of waiters.lanes.values()) {
    const view = position && views.get(splitBucketId(position.waitQueue.id).limit);
    if (view) view.waiting += members.size;
  }
  return [...views.values()];
}

export async function handleResumeLimit(
  { master }: ApiContext,
  { bearer: actor, params: { limit } }: Call<"resumeLimit">,
): Promise<RouteResponse<"resumeLimit">> {
  for (let resumed = 0; ;) {
    const answer = await propose(master, { kind: "resumeLimit", limit, actor }, 1_024);
    resumed += answer.resumed;
    if (!answer.more) return { name: limit, resumed };
  }
}

const gauges = {
  running: "Calls that hold the limit.",
  used: "Cost that counts against the limit's rate.",
  waiting: "Jobs and steps that are queued for the limit. Only the leader knows them.",
  pauses: "Pauses of the limit: one for the cluster, or one per tenant or key.",
} as const;

export function addLimitMetrics(
  registry: Registry,
  { loop, clock }: Pick<Master, "loop" | "clock">,
): void {
  let views: LimitView[] = [];
  registry.beforeScrape(() => void (views = loop.peek((state) => viewsOf(state, clock.wall()))));
  for (const figure of ["running", "used", "waiting", "pauses"] as const) {
    const help = `${gauges[figure]} Aggregate with max.`;
    registry.gauge({ name: `skein_limit_${figure}`, help, labels: ["limit"] }, () =>
      views.map((view): GaugeSample => [view[figure], view.name]),
    );
  }
}
