// Says what a pool does for a job whose tasks wait. `why` shows these sentences for tasks and for services.

import { machineName, type Naming } from "../../../autoscaler/machine-names.ts";
import { keyRoom, queueRoom } from "../../../core/placement/filters.ts";
import { isAllowed } from "../../../core/placement/gang-room.ts";
import type { Job, State } from "../../../core/state.ts";
import { listed, plural } from "../../../text/format.ts";
import type { PoolHeartbeat } from "../../../protocol/services/pool-routes.ts";
import { fits, roomWithPool, failsToBuild } from "./pool-demand.ts";
import { keptText, type Pool } from "./pool.ts";

export interface PoolNews {
  readonly text: string;
  /** The pool is going to run the job without anybody's help. */
  readonly helps: boolean;
}

interface ExplainContext {
  readonly state: State;
  readonly job: Job;
  readonly time: number;
  readonly isServed: boolean;
}

export function poolNews(pool: Pool, { state, job, time, isServed }: ExplainContext): PoolNews[] {
  const queue = state.queues.get(job.spec.queue);
  if (!queue || queueRoom(queue) === 0 || keyRoom(state, job) === 0) return [];
  if (state.waiters.jobs.has(job.number) || (job.gang && !isAllowed(state, job))) return [];
  const { name, naming, heartbeat } = pool;
  const members = pool.members(state, time);
  const bad = (text: string) => ({ text, helps: false });
  if (!fits(state, job, pool.shape)) return isServed ? pool.warnings(members).map(bad) : [];
  if (!isServed)
    return [bad(`Pool ${name} is not adding machines: its \`skein autoscale\` has stopped.`)];
  const up = new Set(members.filter((one) => one.state === "up").map(({ worker }) => worker));
  if (failsToBuild(job, { up }))
    return [
      bad(
        `Pool ${name} is not adding machines for it, because its environment builds are failing.`,
      ),
    ];
  const room = job.gang && roomWithPool(state, job, { shape: pool.shape, up, max: heartbeat.max });
  if (room !== undefined && room < job.tasks.count) {
    const most = plural(heartbeat.max, "machine");
    return [
      bad(`Pool ${name} is not adding machines for it: its maximum of ${most} is not enough.`),
    ];
  }
  const news = heartbeat.trouble ? [bad(failureText(naming, heartbeat.trouble))] : [];
  const coming = pool.coming(members).map((machine) => machineName(naming, machine));
  if (coming.length > 0) {
    const what = `${plural(coming.length, "machine")} (${listed(coming)})`;
    const text = `Pool ${name} has requested ${what}, which ${coming.length === 1 ? "has" : "have"} not joined yet.`;
    return [...news, { text, helps: true }];
  }
  if (news.length > 0) return news;
  if (members.length >= heartbeat.max) {
    return [
      `Pool ${name} has reached its maximum of ${plural(heartbeat.max, "machine")}.`,
      ...keptText(members),
    ].map(bad);
  }
  return [{ text: `Pool ${name} will add machines if the work keeps waiting.`, helps: true }];
}

function failureText(
  naming: Naming,
  { kind, machine }: NonNullable<PoolHeartbeat["trouble"]>,
): string {
  const { pool } = naming;
  const name = machineName(naming, machine);
  return kind === "join"
    ? `Pool ${pool} requested ${name}, but it did not join, so it is being replaced.`
    : `Pool ${pool} failed to ${kind} ${name}: see the output of \`skein autoscale\`.`;
}
