// Assembles the parts of a master that run the health checks and record their alerts (X11).

import type { State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import { isLinux } from "../../../lib/platform.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import type { Metrics } from "../metrics/metrics.ts";
import type { ProgressWatch } from "../progress/progress-watch.ts";
import type { Standby } from "../../masters/peers/peers.ts";
import type { FailingTask } from "../../storage/archive/named/recent-jobs.ts";
import { DiskSpace, type Folders } from "./disk-space.ts";
import { Evidence } from "./evidence.ts";
import { BlockedTasks } from "./blocked-tasks.ts";
import { recordsOf } from "./raise.ts";
import { Stalls } from "./stalls.ts";
import { AlertMonitor, type MonitorPorts } from "./monitor.ts";

export interface Health {
  readonly monitor: AlertMonitor;
  readonly evidence: Evidence;
  readonly disk: DiskSpace;
  readonly stalls: Stalls;
  readonly blocked: BlockedTasks;
  readonly progress: ProgressWatch;
  stop(): void;
}

export interface HealthOptions
  extends Folders, Pick<MonitorPorts, "loop" | "log" | "own" | "sample"> {
  readonly clock: Clock;
  readonly metrics: Pick<Metrics, "pollLatency" | "slowAppends" | "slowLoop">;
  readonly progress: ProgressWatch;
  /** Is called before the checks run, and sleeps with them. */
  readonly track: (state: State) => void;
  /** Whether `track` is timing nothing. */
  readonly isIdle: () => boolean;
  readonly failingTasks: () => readonly FailingTask[];
  readonly live: () => readonly Standby[];
  /** Runs the checks. `skein status` shows the same alerts. */
  readonly alerts: (state: State) => readonly Alert[];
}

export function watchHealth(options: HealthOptions): Health {
  const { clock, loop, log, own, metrics, progress, live, alerts } = options;
  const evidence = loop.peek((state) => new Evidence(clock, state));
  const stalls = new Stalls({ clock, loop, own, countsSleep: !isLinux });
  const continued = () => stalls.continued();
  process.on("SIGCONT", continued);
  const disk = new DiskSpace(options, clock);
  const sample = (state: State) => {
    metrics.pollLatency();
    options.sample(state);
  };
  const isIdle = (state: State) =>
    options.isIdle() &&
    evidence.isIdle &&
    stalls.isIdle &&
    !(metrics.slowAppends.period ?? metrics.slowLoop.period) &&
    (!loop.leads || areStandbysQuiet(state, live()));
  let isDiskFull = false;
  const find = (state: State) => {
    disk.poll(isDiskFull);
    options.track(state);
    evidence.standBy(live());
    evidence.outages.poll(state, options.failingTasks());
    const found = recordsOf(alerts(state));
    isDiskFull = found.some(({ name, about }) => name === "DiskFull" && about === own);
    return [...found, ...stalls.found(state)];
  };
  const isUndecided: MonitorPorts["isUndecided"] = (state, alert) =>
    evidence.isUndecided(state, alert, live());
  const monitor = new AlertMonitor({ clock, loop, log, own, sample, isIdle, find, isUndecided });
  const stop = () => {
    process.off("SIGCONT", continued);
    stalls.stop();
    monitor.stop();
  };
  return { monitor, evidence, disk, stalls, blocked: new BlockedTasks(clock), progress, stop };
}

/** Whether every other master is connected, and reports nothing. */
function areStandbysQuiet({ masters }: State, live: readonly Standby[]): boolean {
  return live.length + 1 >= masters.size && live.every(({ troubles }) => !troubles?.length);
}
