// Keeps the page current with one event stream per tab (docs/reference/events.md). Events mark queries as stale, and
// those are refetched at most a few times a second. A hidden tab closes its stream, because all tabs share
// the browser's few connections to a host. A mounted page polls instead.

import {
  useQueryClient,
  type InfiniteData,
  type Query,
  type QueryClient,
} from "@tanstack/react-query";
import { useEffect } from "react";
import type { ClusterEvent, JobView, Page } from "../../../src/client/index.ts";
import { eventTopics } from "../../../src/protocol/event.ts";
import { client, isUnauthorized } from "./client.ts";
import { freshness } from "./freshness.ts";
import { isRefused, isHighChurn, refetchMsOfHistory, refetchMsOfPages } from "./lists.ts";
import { isMounted, mountedPollMs } from "./mount.ts";
import { isPaused, subscribePaused } from "./pause.ts";

export const serviceQueries = ["services", "service", "service why"] as const;

/** The queries that each event makes stale, by the first element of their keys. */
const invalidatedBy: Readonly<Partial<Record<ClusterEvent["event"], readonly string[]>>> = {
  overview: ["overview", "status", "series"],
  jobs: ["jobs", "job counts"],
  job: ["job", "tasks", "task", "steps", "why", "stream", "grid", "graph", "job logs"],
  workers: ["workers", "worker", "worker attempts", "apps", "subscriptions"],
  queues: ["queues"],
  masters: ["masters"],
  services: serviceQueries,
  schedules: ["schedules", "schedule"],
  timeline: ["events", "incidents"],
};
/** Longer minimum refetch intervals for responses that are large or change slowly. */
const refetchMsByQuery: Readonly<Record<string, number>> = {
  stream: 2_000,
  grid: 2_000,
  graph: 2_000,
  "job logs": 1_000,
  "job counts": 2_000,
  series: 5_000,
  incidents: 5_000,
};
const refetchMs = 400;
/** A stream begins by marking everything as stale. Those refetches must not compete with the screen's first render. */
const firstRefetchMs = 1_000;
/** The interval for a list of jobs whose rows are all replaced each time. */
const refetchMsInRush = 3_000;
const flushMs = 200;
/** The delay before a failed stream is reopened. */
const reconnectMs = 1_000;
/** The stream ticks every second, so this much silence means that the master is unreachable. */
const silenceMs = 4_000;

class Live {
  readonly #queries: QueryClient;
  #job: string | undefined;
  #stream: AbortController | undefined;
  /** The hashes of stale queries. */
  readonly #old = new Set<string>();
  #flush: ReturnType<typeof setTimeout> | undefined;

  constructor(queries: QueryClient) {
    this.#queries = queries;
  }

  /** Runs until the returned function is called. */
  start(): () => void {
    const update = () => (document.hidden ? this.#close() : this.#open());
    const watch = setInterval(() => {
      if (this.#stream && Date.now() - freshness.heardAt() > silenceMs) freshness.missed();
    }, 1_000);
    const unpaused = subscribePaused(() => this.#plan());
    document.addEventListener("visibilitychange", update);
    update();
    return () => {
      clearInterval(watch);
      clearTimeout(this.#flush);
      this.#flush = undefined;
      unpaused();
      document.removeEventListener("visibilitychange", update);
      this.#close();
    };
  }

  /** Like `start`, without a stream. */
  poll(): () => void {
    const names = [...(invalidatedBy.jobs ?? []), ...(invalidatedBy.job ?? [])];
    const timer = setInterval(() => document.hidden || this.#markStale(names), mountedPollMs);
    return () => clearInterval(timer);
  }

  /** Also subscribes to the job that the page shows. */
  follow(job: string | undefined): void {
    if (job === this.#job) return;
    this.#job = job;
    if (this.#stream) this.#open();
  }

  #close(): void {
    this.#stream?.abort();
    this.#stream = undefined;
  }

  #open(): void {
    this.#close();
    const stream = new AbortController();
    this.#stream = stream;
    freshness.listens();
    void this.#read(stream.signal);
  }

  async #read(signal: AbortSignal): Promise<void> {
    const wanted = this.#job === undefined ? eventTopics : [...eventTopics, `job:${this.#job}`];
    while (!signal.aborted) {
      try {
        // oxlint-disable-next-line no-await-in-loop -- one stream after the other
        for await (const event of client.events({ topics: wanted, signal })) this.#take(event);
      } catch (error) {
        if (signal.aborted) return;
        if (isUnauthorized(error)) return;
      }
      // oxlint-disable-next-line no-await-in-loop -- the same
      await new Promise((resolve) => setTimeout(resolve, reconnectMs));
    }
  }

  #take(message: ClusterEvent): void {
    if (message.event === "tick") return freshness.ticked(message.data);
    // A deleted job has no event of its own.
    if (message.event === "jobs" && message.data.all && this.#job) this.#markStale(["job", "task"]);
    this.#markStale(message.event === "reset" ? undefined : (invalidatedBy[message.event] ?? []));
  }

  /** Without `names`, every query is stale. */
  #markStale(names: readonly string[] | undefined): void {
    for (const query of this.#queries.getQueryCache().findAll({ type: "active" })) {
      const isTold = names === undefined || names.includes(String(query.queryKey[0]));
      if (isTold && !isRefused(query.state.error)) this.#old.add(query.queryHash);
    }
    this.#plan();
  }

  #plan(): void {
    if (this.#old.size === 0 || isPaused()) return;
    this.#flush ??= setTimeout(() => {
      this.#flush = undefined;
      this.#askAgain();
      this.#plan();
    }, flushMs);
  }

  #askAgain(): void {
    if (isPaused()) return;
    for (const hash of this.#old) {
      const query = this.#queries.getQueryCache().get(hash);
      if (query?.isActive() && !mayBeAsked(query)) continue;
      this.#old.delete(hash);
      if (!query?.isActive()) continue;
      void this.#queries.invalidateQueries({ queryKey: query.queryKey, exact: true });
    }
  }
}

/** A response in flight may predate the event, so the refetch waits until it has arrived. */
function mayBeAsked({ queryKey, state }: Query): boolean {
  if (state.fetchStatus !== "idle") return false;
  const rest = Math.max(
    refetchMsByQuery[String(queryKey[0])] ?? refetchMs,
    state.dataUpdateCount === 1 ? firstRefetchMs : 0,
    refetchMsOfPages(state.data),
    queryKey[0] === "steps" || queryKey[0] === "task" ? refetchMsOfHistory(state.data) : 0,
    queryKey[0] === "jobs" && isHighChurn(firstJobs(state.data)) ? refetchMsInRush : 0,
  );
  return Date.now() - Math.max(state.dataUpdatedAt, state.errorUpdatedAt) >= rest;
}

function firstJobs(data: unknown): readonly JobView[] {
  // Only `useJobs` has the key "jobs".
  return (data as InfiniteData<Page<JobView>> | undefined)?.pages[0]?.items ?? [];
}

let live: Live | undefined;

/** Starts the stream. Only the shell calls this. */
export function useLive(): void {
  const queries = useQueryClient();
  useEffect(() => {
    live ??= new Live(queries);
    return isMounted ? live.poll() : live.start();
  }, [queries]);
}

/** Follows a job while its screen is shown. `id` must be the full id. */
export function useLiveJob(id: string | undefined): void {
  const queries = useQueryClient();
  useEffect(() => {
    live ??= new Live(queries);
    live.follow(id);
    return () => live?.follow(undefined);
  }, [id, queries]);
}
