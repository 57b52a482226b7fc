// The metrics that a master counts as events happen. state-gauges.ts has those that are read at scrape time.
//
// To keep the hot path fast at 200,000 tasks a second, nothing is done per task: only per batch, per range of
// tasks that start together, or per block of outcomes. Counts are exact. So are run times, except in large
// blocks of successes, where a sample of sixteen stands for all.
//
// Only the leader counts tasks, waits and retries, so the sum over all masters is the cluster's total. If a
// leader dies between an append and the count, that batch is not counted. Replicas have metrics of their own.

import type { Effect } from "../../../core/effect.ts";
import type { State } from "../../../core/state.ts";
import type { AppendResult } from "../../../journal/journal.ts";
import { settingsOf } from "../../../core/batching/wait-queues.ts";
import { memberOf } from "../../../core/batching/members.ts";
import type { Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReason, endReasons } from "../../../protocol/model.ts";
import { countEnds, storedBit } from "../../../protocol/outcome-block.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { Durable, LoopPorts } from "../../deciding/loop/loop-ports.ts";
import { NamedMetrics, outcomes } from "./named-metrics.ts";
import { BoundedNames, other } from "./bounded-names.ts";
import { Registry } from "./registry.ts";
import { isJobQueue } from "./series.ts";
import { LatencyWatch } from "./latency-watch.ts";
import { lagSampleMs, sampleLoopLag } from "./loop-lag.ts";
import type { Histogram } from "./histogram.ts";

/** Bucket bounds in seconds, from a millisecond to an hour. */
const longBounds = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30, 60, 300, 600, 1800, 3600];
/** Bucket bounds in seconds, for disk, event loop and request latencies. */
const shortBounds = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30];

const enqueueOutcomes = ["created", "repeated", "refused"] as const;

const byQueue = `At most ${limits.queuesShownMax} queues are named; the rest are counted as "${other}".`;
const byLeader = "Counted by the leader: sum over all masters.";

export class Metrics {
  readonly registry = new Registry();
  readonly queues = new BoundedNames(limits.queuesShownMax);
  readonly #ended = this.registry.counter({
    name: "skein_tasks_total",
    help: `Finished tasks, by queue and outcome. ${byLeader} ${byQueue}`,
    labels: ["queue", "outcome"],
  });
  readonly #wait = this.registry.histogram(
    {
      name: "skein_task_queue_wait_seconds",
      help: `Time from a task becoming ready to its first assignment, excluding tasks with dependencies. ${byLeader} ${byQueue}`,
      labels: ["queue"],
    },
    longBounds,
  );
  readonly #run = this.registry.histogram(
    {
      name: "skein_task_run_seconds",
      help: `Run time of attempts that decided their task's outcome, measured by the worker; large blocks are estimated from a sample of sixteen. ${byLeader}`,
    },
    longBounds,
  );
  readonly #dispatch = this.registry.histogram(
    {
      name: "skein_dispatch_latency_seconds",
      help: `Time from a task's assignment until its order is sent, including the append. ${byLeader}`,
    },
    shortBounds,
  );
  readonly #retries = this.registry.counter({
    name: "skein_task_retries_total",
    help: `Attempts that ended without deciding their task's outcome, by reason. ${byLeader}`,
    labels: ["reason"],
  });
  readonly #enqueued = this.registry.counter({
    name: "skein_enqueued_total",
    help: `Jobs and messages in enqueue requests, by outcome: created, repeated or refused. ${byLeader}`,
    labels: ["outcome"],
  });
  readonly #messages = this.registry.counter({
    name: "skein_messages_total",
    help: `Messages that have created the jobs of a topic's subscribers. ${byLeader}`,
    labels: ["topic"],
  });
  readonly named = new NamedMetrics(this.registry, longBounds, byLeader);
  readonly #idLookups = this.registry.counter({
    name: "skein_caller_id_lookups_total",
    help: "Caller-assigned ids that this master looked up in its archive, because the job was retired or the id filter could not rule that out.",
  });
  readonly #append = this.registry.histogram(
    {
      name: "skein_journal_append_seconds",
      help: "Time taken by the journal engine to append a batch, including the fsync.",
    },
    shortBounds,
  );
  readonly #failedAppends = this.registry.counter({
    name: "skein_journal_append_failures_total",
    help: "Appends that were not confirmed, by the engine's result.",
    labels: ["result"],
  });
  readonly #batches = this.registry.counter({
    name: "skein_journal_batches_total",
    help: "Batches that this master has appended or followed.",
  });
  readonly #requests: Histogram = this.registry.histogram(
    {
      name: "skein_http_request_duration_seconds",
      help: "Duration of accepted requests, from their headers to the end of the response, including streams and waits.",
      labels: ["route", "method", "code"],
    },
    shortBounds,
  );
  readonly #refused = this.registry.counter({
    name: "skein_auth_failures_total",
    help: "Requests and sessions rejected by the access checks, by reason.",
    labels: ["reason"],
  });
  readonly #lag = this.registry.histogram(
    {
      name: "skein_event_loop_lag_seconds",
      help: `Event loop lag, measured as the delay of a timer: every ${lagSampleMs} ms, or once per second while the master is idle.`,
    },
    shortBounds,
  );
  readonly #clock: Clock;
  readonly #stopSampling: () => void;
  readonly slowAppends = new LatencyWatch(pastLimits.journalSlowMs);
  readonly slowLoop = new LatencyWatch(pastLimits.eventLoopLagMs);
  #appendAt = 0;
  #isAppending = false;
  #snapshotIndex = 0;
  /** When this master saw the newest snapshot in the journal, or when it started. */
  snapshotSeenAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.snapshotSeenAt = clock.now();
    const row = this.#lag.at();
    this.#stopSampling = sampleLoopLag((lagMs) => {
      row.observe(lagMs / 1_000);
      this.slowLoop.waited(lagMs);
    }, clock);
  }

  stop(): void {
    this.#stopSampling();
  }

  /**
   * Creates the series that may be counted later, because `rate()` misses the event with which a series first
   * appears. A standby does so too, since it may lead by the next scrape.
   */
  startAtZero({ definitions, queues }: State): void {
    this.named.startAtZero(definitions.keys());
    for (const [name, { task }] of definitions) if (task.batch) this.named.batchesAtZero(name);
    const ofTasks = [...definitions.values()].map(({ task }) => task.queue);
    const names = new Set([...queues.keys(), ...ofTasks].filter(isJobQueue));
    for (const queue of this.queues.including(names))
      for (const outcome of outcomes) this.#ended.add(0, queue, outcome);
    for (const { name, state } of Object.values(endReasons))
      if (state !== "succeeded" && isRetry(name) && name !== "superseded")
        this.#retries.add(0, name);
    for (const result of ["conflict", "refused", "unknown"]) this.#failedAppends.add(0, result);
    for (const outcome of enqueueOutcomes) this.#enqueued.add(0, outcome);
  }

  /** Wraps the loop's `append` to measure it. */
  timed(append: LoopPorts["append"]): LoopPorts["append"] {
    const took = this.#append.at();
    return (expected, batch, done) => {
      const since = (this.#appendAt = this.#clock.now());
      this.#isAppending = true;
      append(expected, batch, (result: AppendResult) => {
        const ms = this.#clock.now() - since;
        took.observe(ms / 1_000);
        this.slowAppends.waited(ms);
        this.#isAppending = false;
        if (result.kind !== "appended") this.#failedAppends.add(1, result.kind);
        done(result);
      });
    };
  }

  /** Call this once a second. */
  pollLatency(): void {
    const now = this.#clock.now();
    this.slowAppends.poll(now, this.#isAppending ? now - this.#appendAt : 0);
    this.slowLoop.poll(now);
  }

  /** Counts a batch after it has been performed. */
  performed(state: State, durable: Durable, leads: boolean): void {
    if (durable.bytes.length === 0) return;
    this.#batches.add(1);
    if (state.snapshotIndex !== this.#snapshotIndex) {
      this.#snapshotIndex = state.snapshotIndex;
      this.snapshotSeenAt = this.#clock.now();
    }
    if (!leads) return;
    let assigned = 0;
    for (const effect of durable.effects) {
      if (effect.kind === "start") {
        assigned += effect.count;
        this.#assigned(state, effect);
      } else if (effect.kind === "outcomes") this.#outcomes(state, effect);
      else if (effect.kind === "attempt" && !state.jobs.get(effect.job)?.spec.serves) {
        const { name } = endReason(effect.reason);
        if (isRetry(name)) this.#retries.add(1, name);
      }
    }
    if (assigned === 0) return;
    this.#dispatch.at().observe((this.#clock.now() - this.#appendAt) / 1_000, assigned);
  }

  answered(route: string, method: string, code: number, seconds: number): void {
    this.#requests.at(route, method, String(code)).observe(seconds);
  }

  published(topic: string): void {
    this.#messages.add(1, topic);
  }

  enqueued(counts: Readonly<Record<(typeof enqueueOutcomes)[number], number>>): void {
    for (const outcome of enqueueOutcomes)
      if (counts[outcome] > 0) this.#enqueued.add(counts[outcome], outcome);
  }

  lookedUpIds(count: number): void {
    this.#idLookups.add(count);
  }

  turnedAway(reason: string): void {
    this.#refused.add(1, reason);
  }

  /** The tasks of a range became ready together, so they waited equally long. */
  #assigned(state: State, { job: number, first, count, attempt, waitedMs }: Of<"start">): void {
    const job = state.jobs.get(number);
    const batch = job?.spec.batch && memberOf(state, job, first)?.batch;
    const [head, task = -1] = batch?.run?.head ?? [];
    if (job && batch && head === number && task >= first && task < first + count) {
      const { length } = batch.members;
      this.named.countBatches(job.spec.task, 1, length, length >= settingsOf(state, job).size);
    }
    if (!job || attempt !== 1 || job.spec.serves || waitedMs === null) return;
    this.#wait.at(this.queues.of(job.spec.queue)).observe(waitedMs / 1_000, count);
  }

  #outcomes(state: State, { job, block }: Of<"outcomes">): void {
    const spec = state.jobs.get(job)?.spec;
    if (spec?.serves) return;
    const queue = this.queues.of(spec?.queue ?? other);
    const run = this.#run.at();
    const counts = { succeeded: 0, failed: 0, cancelled: 0 };
    countEnds(block, (code, micros, times) => {
      if (code === 0) counts.succeeded += times;
      else counts[endReason(code & ~storedBit).state] += times;
      // A result from the cache has no run time.
      if (micros > 0 || !spec?.cache) run.observe(micros / 1e6, times);
    });
    for (const outcome of outcomes)
      if (counts[outcome] > 0) this.#ended.add(counts[outcome], queue, outcome);
  }
}

type Of<Kind extends Effect["kind"]> = Extract<Effect, { readonly kind: Kind }>;

/** A task that is suspended or parked continues later, but nothing is retried. */
function isRetry(reason: string): boolean {
  return reason !== endReasons.suspended.name && reason !== endReasons.parked.name;
}
