// The gauges that a master reads from its state and its parts at scrape time. They iterate over queues,
// classes, jobs, workers, masters and replicas, never over other tasks, so a scrape is cheap.
//
// They may see a batch that is not durable yet. A gauge promises nothing, and must work when the journal does
// not.

import { shownState } from "../../../core/workers/worker.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { workerStates } from "../../../protocol/model/workers.ts";
import { cpus, inQueues, isHere, jobQueues, openVersions } from "../../health/metrics/series.ts";
import { clusterWork, sleepingTasks, waitingSince } from "../../health/metrics/series.ts";
import { memoryUse, shareOf } from "../../../core/footprint.ts";
import type { State } from "../../../core/state.ts";
import { standbysOf } from "../../masters/peers/addresses.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Metrics } from "../../health/metrics/metrics.ts";
import type { GaugeSample } from "../../health/metrics/registry.ts";
import { addDataMetrics } from "../data/gauges.ts";
import { addScheduleMetrics } from "../schedules/metrics.ts";
import { addServiceMetrics } from "../services/metrics.ts";
import { blockingStalls } from "../../health/alerts/check-progress.ts";
import { heldTasks } from "../../health/alerts/check-held-tasks.ts";
import { frontOf } from "../../../core/wait-queue.ts";
import { addHookMetrics } from "../hooks/get.ts";
import { addTopicMetrics } from "../topics/subscriptions.ts";
import { addTaskGauges } from "../apps/activity.ts";
import { addAppMetrics } from "../apps/list.ts";
import { addStoreMetrics, type StoreSources } from "./store-status.ts";
import { workIn } from "../../../core/jobs/phases.ts";
import { jobPhases } from "../../../protocol/model.ts";
import { addLimitMetrics } from "../apps/call-limits.ts";

/** The parts of a master that the gauges read. */
export type GaugeSources = Pick<
  Master,
  | keyof StoreSources
  | "archive"
  | "health"
  | "code"
  | "clock"
  | "hub"
  | "identity"
  | "journal"
  | "keptLogs"
  | "leadership"
  | "memory"
  | "payloads"
  | "peers"
  | "presence"
  | "planner"
  | "pools"
  | "relay"
  | "services"
  | "sessions"
  | "snapshots"
  | "startedWall"
  | "token"
  | "usage"
  | "version"
>;

const sameOnAll = "Identical on all up-to-date masters; aggregate with max.";

export function addStateGauges(metrics: Metrics, master: GaugeSources): void {
  const { loop } = master;
  const fromState = <T>(read: (state: State) => T) => loop.peek(read);
  addTasks(metrics, fromState, () => loop.time());
  addPhases(metrics, fromState);
  addFlows(metrics, fromState);
  addFollowers(metrics, master);
  addWorkers(metrics, fromState);
  addUse(metrics, master, fromState);
  metrics.registry.gauge(
    {
      name: "skein_pool_workers",
      help: "Machines in each skein autoscale pool: coming, up, closed, away or ended. Reported only by the leader.",
      labels: ["pool", "state"],
    },
    () => fromState((state) => master.pools.counts(state)),
  );
  addJournal(metrics, master, fromState);
  addMasters(metrics, master, fromState);
  addFiles(metrics, master);
  addStoreMetrics(metrics, master);
  addProcess(metrics, master);
  metrics.registry.gauge(
    {
      name: "skein_state_memory_ratio",
      help: "Fraction of the state's memory limit in use. New jobs are rejected at 1; aggregate with max.",
    },
    () => [[fromState((state) => shareOf(memoryUse(state, master.memory.masters())))]],
  );
  metrics.registry.gauge(
    {
      name: "skein_queue_stalled",
      help: "1 for each queue whose work waits for something that makes no progress. Only the leader reports it.",
      labels: ["queue"],
    },
    () =>
      fromState((state) => blockingStalls(state, master.loop.time(), master.health.progress)).map(
        ({ about }): GaugeSample => [1, about],
      ),
  );
  addErasures(metrics, fromState);
  addDataMetrics(metrics.registry, master);
  addServiceMetrics(metrics.registry, master);
  addAppMetrics(metrics.registry, master);
  addTaskGauges(metrics, master);
  addScheduleMetrics(metrics.registry, master);
  addHookMetrics(metrics.registry, master);
  addLimitMetrics(metrics.registry, master);
  addTopicMetrics(metrics.registry, master);
  metrics.registry.beforeScrape(() => fromState((state) => metrics.startAtZero(state)));
}

type ReadState = <T>(read: (state: State) => T) => T;

function addErasures({ registry }: Metrics, fromState: ReadState): void {
  registry.gauge(
    { name: "skein_erasures", help: `Erasures of tenants that have not ended. ${sameOnAll}` },
    () => [
      [fromState(({ erasures }) => [...erasures.values()].filter(({ ended }) => !ended).length)],
    ],
  );
}

function addTasks({ registry, queues }: Metrics, fromState: ReadState, time: () => number): void {
  registry.gauge(
    {
      name: "skein_tasks",
      help: `Unfinished tasks: ready, assigned, or waiting for a delay, a backoff or other tasks. ${sameOnAll}`,
      labels: ["state"],
    },
    () => fromState(tasksByState),
  );
  registry.gauge({ name: "skein_jobs", help: `Unfinished jobs. ${sameOnAll}` }, () =>
    fromState((state) => [[state.jobs.size - state.finished.size - openVersions(state)]]),
  );
  registry.gauge(
    {
      name: "skein_queue_tasks",
      help: `Unfinished tasks, by queue: waiting or assigned. ${sameOnAll}`,
      labels: ["queue", "state"],
    },
    () =>
      fromState((state) => {
        const shown = new Map<string, [waiting: number, assigned: number]>();
        for (const { name, waiting, assigned } of jobQueues(state)) {
          const label = queues.of(name);
          const [more, held] = shown.get(label) ?? [0, 0];
          shown.set(label, [waiting + more, assigned + held]);
        }
        return [...shown].flatMap(([queue, [waiting, assigned]]): GaugeSample[] => [
          [waiting, queue, "waiting"],
          [assigned, queue, "assigned"],
        ]);
      }),
  );
  registry.gauge(
    {
      name: "skein_oldest_pending_seconds",
      help: `How long the oldest job with ready tasks has waited, by queue; 0 while none is ready. ${sameOnAll}`,
      labels: ["queue"],
    },
    () => fromState((state) => oldestByQueue(state, time(), (name) => queues.of(name))),
  );
  registry.gauge(
    {
      name: "skein_keys_paused",
      help: `Concurrency keys and queues that are paused, because a task asked to be retried later. ${sameOnAll}`,
    },
    () => fromState((state) => [[state.keyPauses.size]]),
  );
}

function addPhases({ registry, queues }: Metrics, fromState: ReadState): void {
  for (const what of ["jobs", "tasks"] as const) {
    const phases = jobPhases.filter((phase) => what === "jobs" || phase !== "open");
    const samples = (state: State) => {
      const shown = new Map<string, string[]>();
      for (const { name } of jobQueues(state)) {
        const names = shown.get(queues.of(name)) ?? [];
        shown.set(queues.of(name), names);
        names.push(name);
      }
      return [...shown].flatMap(([queue, names]) => {
        const counts = workIn(state, names)[what];
        return phases.map((phase): GaugeSample => [counts[phase], queue, phase]);
      });
    };
    const help = `Unfinished ${what}, by queue and phase: ${phases.join(", ")}. Only the ready ones are a backlog. ${sameOnAll}`;
    registry.gauge({ name: `skein_queue_${what}_by_phase`, help, labels: ["queue", "phase"] }, () =>
      fromState(samples),
    );
  }
}

function addFollowers({ registry }: Metrics, { hub }: GaugeSources): void {
  const help = "Connections that follow the jobs of a tenant. Only the leader has any.";
  registry.gauge({ name: "skein_followers", help }, () => [[hub.tenants?.readers ?? 0]]);
}

function addFlows({ registry }: Metrics, fromState: ReadState): void {
  registry.gauge(
    {
      name: "skein_tasks_asking",
      help: `Tasks that have failed and are held for a manual retry. They also count as waiting. ${sameOnAll}`,
    },
    () => fromState((state) => [[heldTasks(state)?.tasks ?? 0]]),
  );
  registry.gauge(
    {
      name: "skein_tasks_suspended",
      help: `Tasks that are suspended until a time, an event or a child's completion. They also count as waiting. ${sameOnAll}`,
    },
    () =>
      fromState((state) => [[jobQueues(state).reduce((sum, queue) => sum + queue.suspended, 0)]]),
  );
  registry.gauge(
    {
      name: "skein_tasks_asleep",
      help: `Tasks that are waiting for children and have released their CPU and memory. They also count as assigned. ${sameOnAll}`,
    },
    () => fromState((state) => [[sleepingTasks(state)]]),
  );
}

function tasksByState(state: State): GaugeSample[] {
  const { ready } = clusterWork(state).tasks;
  const { waiting: pending, assigned } = inQueues(state);
  return [
    [Math.max(0, pending - ready), "waiting"],
    [ready, "ready"],
    [assigned, "assigned"],
  ];
}

function oldestByQueue(state: State, time: number, shown: (name: string) => string): GaugeSample[] {
  const oldest = new Map<string, number>();
  for (const { name } of jobQueues(state)) oldest.set(shown(name), 0);
  for (const own of state.classes.values()) {
    const { queue } = own;
    const job = frontOf(own);
    if (!job || job.spec.serves || queue === drillQueue) continue;
    const waited = Math.max(0, time - waitingSince(own)) / 1_000;
    const label = shown(queue);
    oldest.set(label, Math.max(waited, oldest.get(label) ?? 0));
  }
  return [...oldest].map(([queue, seconds]) => [seconds, queue]);
}

function addWorkers({ registry }: Metrics, fromState: ReadState): void {
  registry.gauge(
    { name: "skein_workers", help: `Workers, by state. ${sameOnAll}`, labels: ["state"] },
    () =>
      fromState((seen) => {
        const counts = new Map<string, number>(workerStates.map((state) => [state, 0]));
        for (const worker of regularWorkers(seen)) {
          const state = shownState(worker);
          counts.set(state, (counts.get(state) ?? 0) + 1);
        }
        return [...counts].map(([state, count]): GaugeSample => [count, state]);
      }),
  );
  registry.gauge(
    {
      name: "skein_slots",
      help: `CPUs of the workers that are neither lost nor gone, used or free. ${sameOnAll}`,
      labels: ["state"],
    },
    () =>
      fromState((state) => {
        const used = cpus(state, "used");
        return [
          [used, "used"],
          [Math.max(0, cpus(state, "total") - used), "free"],
        ];
      }),
  );
  registry.gauge(
    {
      name: "skein_workers_here",
      help: `Workers that are neither lost nor gone. ${sameOnAll}`,
    },
    () => fromState((state) => [[regularWorkers(state).filter(isHere).length]]),
  );
}

function addUse({ registry }: Metrics, master: GaugeSources, fromState: ReadState): void {
  const add = (name: string, what: string, amount: "cpu" | "memory", unit: number) => {
    const help = `${what} reserved by tasks and used by slots, on workers that measure it. Reported only by the leader.`;
    registry.gauge({ name, help, labels: ["pool", "state"] }, () => {
      const pools = new Map<string, readonly [number, number]>();
      for (const worker of fromState(regularWorkers)) {
        const measured = master.sessions.conditions.loads.of(worker)?.measured;
        if (!measured) continue;
        const [reserved, used] = pools.get(worker.info.pool) ?? [0, 0];
        pools.set(worker.info.pool, [
          reserved + (worker.used.get(amount) ?? 0),
          used + measured[amount],
        ]);
      }
      return [...pools].flatMap(([pool, [reserved, used]]): GaugeSample[] => [
        [(reserved / 1_000) * unit, pool, "reserved"],
        [(used / 1_000) * unit, pool, "used"],
      ]);
    });
  };
  add("skein_worker_cores", "Cores", "cpu", 1);
  add("skein_worker_memory_bytes", "Memory", "memory", 2 ** 20);
}

function addJournal(metrics: Metrics, master: GaugeSources, fromState: ReadState): void {
  const { registry } = metrics;
  const { usage, archive } = master;
  const one = (name: string, help: string, read: () => number) =>
    registry.gauge({ name, help }, () => [[read()]]);
  one("skein_term", "The latest term known to this master.", () => fromState(({ term }) => term));
  one("skein_journal_index", "Index of the last batch that this master has applied.", () =>
    fromState(({ index }) => index),
  );
  one(
    "skein_journal_bytes",
    "Size of the journal in bytes, updated every second.",
    () => usage().journalBytes,
  );
  one(
    "skein_journal_used_ratio",
    "Fraction of the journal's quota or disk in use, whichever is higher; 1 while the archive cannot be written.",
    () => usage().share,
  );
  registry.gauge(
    {
      name: "skein_journal_warnings",
      help: "1 for each active warning from the journal engine.",
      labels: ["kind"],
    },
    () => {
      const kinds: string[] = (master.journal.warnings ?? []).map((one) => one.kind);
      if (master.loop.journalWatch.unknownCommits !== undefined) kinds.push("unknown_commits");
      return kinds.map((kind) => [1, kind]);
    },
  );
  one("skein_state_bytes", "Estimated bytes of memory used by jobs and tasks.", () =>
    fromState(({ bytes }) => bytes),
  );
  one(
    "skein_snapshot_age_seconds",
    "Time since this master saw the newest snapshot in the journal, or since it started.",
    () => (master.clock.now() - metrics.snapshotSeenAt) / 1_000,
  );
  one(
    "skein_snapshot_lag_batches",
    "Batches since the newest snapshot recorded in the journal.",
    () => fromState(({ index, snapshotIndex }) => index - snapshotIndex),
  );
  one(
    "skein_archive_lag_batches",
    "Batches that this master's archive has not yet written to disk.",
    () => Math.max(0, fromState(({ index }) => index) - archive.watermark),
  );
  one("skein_archive_queued_bytes", "Bytes queued for the archive.", () => archive.queuedBytes);
  one("skein_archive_ok", "1 while the archive can be written.", () =>
    archive.failure === undefined ? 1 : 0,
  );
  one("skein_snapshots_ok", "1 unless the last snapshot has failed.", () =>
    master.snapshots.failure === undefined ? 1 : 0,
  );
  one("skein_code_ok", "1 unless this master's code was deleted or changed.", () =>
    master.code?.hasChanged() ? 0 : 1,
  );
}

function addMasters({ registry }: Metrics, master: GaugeSources, fromState: ReadState): void {
  const { loop, leadership, identity } = master;
  registry.gauge({ name: "skein_leads", help: "1 while this master is the leader." }, () => [
    [loop.leads ? 1 : 0],
  ]);
  registry.gauge(
    {
      name: "skein_applied_lag_seconds",
      help: "Maximum staleness of this master's state: the time since it was last known to be current.",
    },
    () => [[leadership.newsAgeMs() / 1_000]],
  );
  registry.gauge(
    {
      name: "skein_masters",
      help: "Masters as seen by the leader: live (leader or standby) or away. Not reported by a standby.",
      labels: ["state"],
    },
    () => {
      if (!loop.leads) return [];
      const known = fromState(({ masters }) => new Set([...masters.keys(), identity.id]).size);
      const live = 1 + standbysOf(master).length;
      return [
        [live, "live"],
        [Math.max(0, known - live), "away"],
      ];
    },
  );
  registry.gauge(
    {
      name: "skein_standby_lag_batches",
      help: "Batches by which the slowest standby lags; 0 on a standby.",
    },
    () => {
      const index = fromState((state) => state.index);
      return [[Math.max(0, ...standbysOf(master).map(({ applied }) => index - applied))]];
    },
  );
  registry.gauge(
    {
      name: "skein_clock_skew_seconds",
      help: "The largest difference between the leader's clock and a standby's; 0 on a standby.",
    },
    () => [
      [Math.max(0, ...standbysOf(master).map(({ clockMs }) => Math.abs(clockMs ?? 0))) / 1_000],
    ],
  );
}

function addFiles({ registry }: Metrics, { payloads, keptLogs }: GaugeSources): void {
  registry.gauge(
    {
      name: "skein_logs_queued_bytes",
      help: "Bytes of logs pushed by workers and not yet written to this master's disk.",
    },
    () => [[keptLogs.store.waitingBytes]],
  );
  registry.gauge({ name: "skein_payloads", help: "Payloads stored on this master." }, () => [
    [payloads.usage().payloads],
  ]);
  registry.gauge(
    { name: "skein_payload_bytes", help: "Bytes of payloads stored on this master." },
    () => [[payloads.usage().bytes]],
  );
}

/** Adds process metrics under their standard Prometheus names. */
function addProcess({ registry }: Metrics, master: GaugeSources): void {
  const { version, journal, startedWall } = master;
  registry.gauge(
    {
      name: "skein_build_info",
      help: "Always 1; the labels give the versions and the engine.",
      labels: ["version", "node", "engine"],
    },
    () => [[1, version, process.version, journal.engine]],
  );
  const cpuSeconds = () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  };
  registry.total(
    { name: "process_cpu_seconds_total", help: "User and system CPU time of this process." },
    cpuSeconds,
  );
  registry.gauge(
    { name: "process_resident_memory_bytes", help: "Resident memory of this process." },
    () => [[process.memoryUsage.rss()]],
  );
  registry.gauge(
    {
      name: "process_start_time_seconds",
      help: "Start time of this master, since the Unix epoch.",
    },
    () => [[startedWall / 1_000]],
  );
}
