// The gauges that a master reads from its state and its parts at scrape time. They iterate over queues,
// classes, jobs, workers, masters and replicas, never over other tasks, so a scrape is cheap.
//
// They may see a batch that is not durable yet. A gauge promises nothing, and must work when the journal does
// not.

import { shownState } from "../../../core/workers/worker.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { workerStates } from "../../../protocol/model/workers.ts";
import { cpus, inQueues, isHere, jobQueues, openVersions } from "../../health/metrics/series.ts";
import { sleepingTasks } from "../../health/metrics/series.ts";
import type { State } from "../../../core/state.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Metrics } from "../../health/metrics/metrics.ts";
import type { GaugeSample } from "../../health/metrics/registry.ts";
import { addDataMetrics } from "../data/gauges.ts";
import { addScheduleMetrics } from "../schedules/metrics.ts";
import { addServiceMetrics } from "../services/metrics.ts";
import { askingTasks } from "../../health/troubles/of-asking.ts";
import { frontOf } from "../../../core/job-line.ts";
import { addHookMetrics } from "../hooks/get.ts";
import { addAppMetrics } from "../apps/list.ts";
import { addStoreMetrics, type StoreSources } from "./store-status.ts";

/** The parts of a master that the gauges read. */
export type GaugeSources = Pick<
  Master,
  | keyof StoreSources
  | "archive"
  | "identity"
  | "journal"
  | "keptLogs"
  | "leadership"
  | "payloads"
  | "peers"
  | "planner"
  | "pools"
  | "relay"
  | "services"
  | "sessions"
  | "startedWall"
  | "token"
  | "usage"
  | "version"
>;

const sameOnAll = "The same on every master that keeps up: use the maximum.";

export function addStateGauges(metrics: Metrics, master: GaugeSources): void {
  const { loop } = master;
  const see = <T>(read: (state: State) => T) => loop.peek(read);
  addTasks(metrics, see, () => loop.time());
  addFlows(metrics, see);
  addWorkers(metrics, see);
  addUse(metrics, master, see);
  metrics.registry.gauge(
    {
      name: "skein_pool_workers",
      help: "The machines of each pool of skein autoscale: coming, up, closed, away or ended. Only the leader has it.",
      labels: ["pool", "state"],
    },
    () => see((state) => master.pools.counts(state)),
  );
  addJournal(metrics, master, see);
  addMasters(metrics, master, see);
  addFiles(metrics, master);
  addStoreMetrics(metrics, master);
  addProcess(metrics, master);
  addDataMetrics(metrics.registry, master);
  addServiceMetrics(metrics.registry, master);
  addAppMetrics(metrics.registry, master);
  addScheduleMetrics(metrics.registry, master);
  addHookMetrics(metrics.registry, master);
}

type See = <T>(read: (state: State) => T) => T;

function addTasks({ registry, queues }: Metrics, see: See, time: () => number): void {
  registry.gauge(
    {
      name: "skein_tasks",
      help: `Tasks that have not ended: ready, assigned, or waiting for a delay, a back-off or other tasks. ${sameOnAll}`,
      labels: ["state"],
    },
    () => see(tasksByState),
  );
  registry.gauge({ name: "skein_jobs", help: `Jobs that have not ended. ${sameOnAll}` }, () =>
    see((state) => [[state.jobs.size - state.finished.size - openVersions(state)]]),
  );
  registry.gauge(
    {
      name: "skein_queue_tasks",
      help: `Tasks that have not ended, by queue: waiting or assigned. ${sameOnAll}`,
      labels: ["queue", "state"],
    },
    () =>
      see((state) => {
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
    () => see((state) => oldestByQueue(state, time(), (name) => queues.of(name))),
  );
  registry.gauge(
    {
      name: "skein_keys_paused",
      help: `Concurrency keys that are paused, because a task was told to retry later. ${sameOnAll}`,
    },
    () => see((state) => [[state.keyPauses.size]]),
  );
}

function addFlows({ registry }: Metrics, see: See): void {
  registry.gauge(
    {
      name: "skein_tasks_asking",
      help: `Tasks that have failed and are held for a manual retry. They also count as waiting. ${sameOnAll}`,
    },
    () => see((state) => [[askingTasks(state)?.tasks ?? 0]]),
  );
  registry.gauge(
    {
      name: "skein_tasks_suspended",
      help: `Tasks that wait for a time, an event or a child, and hold no process. They also count as waiting. ${sameOnAll}`,
    },
    () => see((state) => [[jobQueues(state).reduce((sum, queue) => sum + queue.suspended, 0)]]),
  );
  registry.gauge(
    {
      name: "skein_tasks_asleep",
      help: `Tasks that wait for children and lend their cpu and memory. They also count as assigned. ${sameOnAll}`,
    },
    () => see((state) => [[sleepingTasks(state)]]),
  );
}

function tasksByState(state: State): GaugeSample[] {
  let ready = 0;
  for (const own of state.classes.values())
    if (own.queue !== servicesQueue && own.queue !== drillQueue) ready += own.ready;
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
    const waited = Math.max(0, time - Math.max(job.createdTime, job.wakeTime)) / 1_000;
    const label = shown(queue);
    oldest.set(label, Math.max(waited, oldest.get(label) ?? 0));
  }
  return [...oldest].map(([queue, seconds]) => [seconds, queue]);
}

function addWorkers({ registry }: Metrics, see: See): void {
  registry.gauge(
    { name: "skein_workers", help: `Workers, by state. ${sameOnAll}`, labels: ["state"] },
    () =>
      see((seen) => {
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
      see((state) => {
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
    () => see((state) => [[regularWorkers(state).filter(isHere).length]]),
  );
}

function addUse({ registry }: Metrics, master: GaugeSources, see: See): void {
  const add = (name: string, what: string, amount: "cpu" | "memory", unit: number) => {
    const help = `${what} that tasks have reserved and that slots use, on the workers that measure it. Only the leader has it.`;
    registry.gauge({ name, help, labels: ["pool", "state"] }, () => {
      const pools = new Map<string, readonly [number, number]>();
      for (const worker of see(regularWorkers)) {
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

function addJournal(metrics: Metrics, master: GaugeSources, see: See): void {
  const { registry } = metrics;
  const { usage, archive } = master;
  const one = (name: string, help: string, read: () => number) =>
    registry.gauge({ name, help }, () => [[read()]]);
  one("skein_term", "The term of the last election that this master knows of.", () =>
    see(({ term }) => term),
  );
  one("skein_journal_index", "Index of the last batch that this master has applied.", () =>
    see(({ index }) => index),
  );
  one(
    "skein_journal_bytes",
    "Bytes of the journal, as of a second ago.",
    () => usage().journalBytes,
  );
  one(
    "skein_journal_used_ratio",
    "How full the journal's quota or its disk is, whichever is fuller; 1 while the archive cannot be written.",
    () => usage().share,
  );
  registry.gauge(
    {
      name: "skein_journal_warnings",
      help: "1 for each active warning about the journal's engine.",
      labels: ["kind"],
    },
    () => (master.journal.warnings ?? []).map(({ kind }) => [1, kind]),
  );
  one("skein_state_bytes", "Estimated bytes of memory that jobs and tasks use.", () =>
    see(({ bytes }) => bytes),
  );
  one(
    "skein_snapshot_age_seconds",
    "Time since this master saw the newest snapshot in the journal, or since it started.",
    () => (performance.now() - metrics.snapshotSeenAt) / 1_000,
  );
  one(
    "skein_snapshot_lag_batches",
    "Batches after the newest snapshot that the journal names.",
    () => see(({ index, snapshotIndex }) => index - snapshotIndex),
  );
  one(
    "skein_archive_lag_batches",
    "Batches that this master's archive has not yet written to disk.",
    () => Math.max(0, see(({ index }) => index) - archive.watermark),
  );
  one(
    "skein_archive_queued_bytes",
    "Bytes on their way into the archive.",
    () => archive.queuedBytes,
  );
  one("skein_archive_ok", "1 while the archive can be written.", () =>
    archive.trouble === undefined ? 1 : 0,
  );
}

function addMasters({ registry }: Metrics, master: GaugeSources, see: See): void {
  const { loop, leadership, peers, identity } = master;
  registry.gauge({ name: "skein_leads", help: "1 while this master leads." }, () => [
    [loop.leads ? 1 : 0],
  ]);
  registry.gauge(
    {
      name: "skein_applied_lag_seconds",
      help: "How old this master's state may be: the time since it was last known to be current.",
    },
    () => [[leadership.newsAgeMs() / 1_000]],
  );
  registry.gauge(
    {
      name: "skein_masters",
      help: "Masters as the leader sees them: live (it leads or stands by) or away. Not reported by a standby.",
      labels: ["state"],
    },
    () => {
      if (!loop.leads) return [];
      const known = see(({ masters }) => new Set([...masters.keys(), identity.id]).size);
      const live = 1 + peers.live().length;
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
      const index = see((state) => state.index);
      return [[Math.max(0, ...peers.live().map(({ applied }) => index - applied))]];
    },
  );
  registry.gauge(
    {
      name: "skein_clock_skew_seconds",
      help: "The greatest difference between the leader's clock and a standby's; 0 on a standby.",
    },
    () => [[Math.max(0, ...peers.live().map(({ clockMs }) => Math.abs(clockMs ?? 0))) / 1_000]],
  );
}

function addFiles({ registry }: Metrics, { payloads, keptLogs }: GaugeSources): void {
  registry.gauge(
    {
      name: "skein_logs_queued_bytes",
      help: "Bytes of logs that workers have pushed and that wait for this master's disk.",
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
    { name: "process_cpu_seconds_total", help: "User and system time of this process." },
    cpuSeconds,
  );
  registry.gauge(
    { name: "process_resident_memory_bytes", help: "Resident memory of this process." },
    () => [[process.memoryUsage.rss()]],
  );
  registry.gauge(
    { name: "process_start_time_seconds", help: "When this master started, since the epoch." },
    () => [[startedWall / 1_000]],
  );
}
