// The sentences about tasks that are parked, or that wait for a parked job.

import { shortId } from "../../text/format.ts";
import { parkedIn } from "../parking/parking.ts";
import type { Job, State } from "../state.ts";

/** The most descendants that one explanation examines. */
const visitsMax = 100_000;

/** The view `parked` has the details. */
export const parkedText =
  "Its workflow was refused, so it is parked. It has not failed, and keeps its steps.";

/** Names the nearest parked job among the task's children and their descendants. */
export function parkedBelowText(state: State, job: Job, task: number): string | undefined {
  const children = job.flow?.families.get(task)?.children;
  if (!children || state.parking.byName.size === 0) return undefined;
  const parked = firstParked(state, children.keys());
  if (!parked?.parking) return undefined;
  const which = children.has(parked.number) ? "child" : "descendant";
  const [cause = ""] = parked.parking.cause.message.split("\n", 1);
  const id = shortId(parked.id);
  return `Its ${which} ${id} (${parked.spec.task}) is parked: ${cause.replace(/\.?$/, ".")} For the remedy: skein why ${id}`;
}

function firstParked({ jobs }: State, children: Iterable<number>): Job | undefined {
  const lists = [children];
  let visits = 0;
  // The loop also visits the lists that it adds.
  for (const list of lists) {
    for (const number of list) {
      if (visits++ === visitsMax) return undefined;
      // A packed job is neither parked nor a parent.
      const job = jobs.isPacked(number) ? undefined : jobs.get(number);
      if (job?.ended !== "") continue;
      if (parkedIn(job) > 0) return job;
      for (const family of job.flow?.families.values() ?? []) lists.push(family.children.keys());
    }
  }
  return undefined;
}
