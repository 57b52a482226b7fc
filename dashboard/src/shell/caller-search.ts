// Finds jobs by their callers' ids, which the masters look up only by their exact text. People often add or omit the
// task's name, so "order-595" also finds the job 595 of `order`, and "595" the job "order-595".

import type { JobView } from "../../../src/client/index.ts";
import { isTerm } from "../../../src/protocol/filter-fields.ts";
import { apiLimits } from "../../../src/protocol/limits/api.ts";

/** Returns the filters to search with, the most exact first. `tasks` are the known task names. */
export function callerFilters(text: string, tasks: readonly string[]): string[] {
  const exact = isTerm("callerId", text);
  const named = tasks.flatMap((task) => {
    const id = /^[-_:/# ]+(.+)/.exec(text.startsWith(task) ? text.slice(task.length) : "")?.[1];
    return id === undefined ? [] : [`${isTerm("task", task)} ${isTerm("callerId", id)}`];
  });
  const prefixed = /^\d+$/.test(text) ? tasks.map((task) => `${task}-${text}`) : [];
  return [exact, ...named, ...filtersOf(prefixed)].filter(fits);
}

const fits = (filter: string): boolean => filter.length <= apiLimits.filterCharsMax;

/** Packs the ids into as few filters as the limits allow. */
function filtersOf(ids: readonly string[]): string[] {
  const groups: string[][] = [];
  for (const id of ids) {
    const last = groups.at(-1);
    const hasRoom = last && last.length < apiLimits.filterValuesMax;
    if (hasRoom && fits(isTerm("callerId", ...last, id))) last.push(id);
    else groups.push([id]);
  }
  return groups.map((group) => isTerm("callerId", ...group));
}

/** A job without an id from its caller has its own in that field. */
export const givenId = ({ id, callerId }: JobView): string | undefined =>
  callerId === id ? undefined : callerId;
