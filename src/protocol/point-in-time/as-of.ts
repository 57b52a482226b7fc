// How a request specifies a point in time, and how a response identifies the point in time that it describes (X8, X9).
// Clients load this module, so it uses no schema library.

import { exactTime } from "../units/time.ts";

/** Every point-in-time response has this header, whose value is `AsOf.time`. Clients of 0.11.0 require it. */
export const atHeader = "skein-at";

/** Either a batch, or a time in ms since 1970. A time selects the last batch at or before it. */
export type When = { readonly wall: number } | { readonly index: number };

/** The `asOf` field of a point-in-time response. */
export interface AsOf {
  /** The requested time, in ISO 8601. For a batch, it is `recorded`. */
  readonly time: string;
  /** The last batch at or before that time, and when it was written. */
  readonly batch: number;
  readonly recorded: string;
  /** Set if the next batch is an election after a gap: the cluster may have been down until then. */
  readonly silentUntil?: string;
  /** A message that is set if a digest in the history differs from the rebuilt state's. */
  readonly contradiction?: string;
}

const eventId = /^(\d{1,15})(?:\.\d{1,6})?$/;

/** Reads a time with a zone, a batch's index, or an event's id. */
export function parseWhen(text: string): When | undefined {
  const index = eventId.exec(text)?.[1];
  if (index !== undefined) return Number(index) > 0 ? { index: Number(index) } : undefined;
  // A query string turns an unescaped plus into a space.
  const wall = exactTime(text) ?? exactTime(text.replace(/(?<=:[\d.]+) (?=\d\d:?\d\d$)/, "+"));
  return wall === undefined ? undefined : { wall };
}

/** The routes that support `?at=`. All others reject it. */
export const pointInTimeRoutes = [
  "status",
  "jobs",
  "job",
  "tasks",
  "findTasks",
  "task",
  "why",
  "workers",
  "worker",
  "queues",
  "queue",
  "services",
  "service",
  "serviceWhy",
  "schedules",
  "schedule",
] as const;
export type MomentRoute = (typeof pointInTimeRoutes)[number];

export function isPointInTimeRoute(name: string): name is MomentRoute {
  return pointInTimeRoutes.some((one) => one === name);
}
