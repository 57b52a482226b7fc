// The checks that relay what a master reports. They measure nothing and have no thresholds: the master reports the leader
// and the absent or lost members, and protocol/health.ts evaluates its numbers.

import type { MastersView, OverviewView, StatusView, WorkerView } from "../../client/index.ts";
import { archiveLevel, clockLevel } from "../../protocol/health.ts";
import { count, duration, listed, plural, raiseLevelAdvice } from "../../text/format.ts";
import { bad, judged, ntp, ok, warn, type CheckResult } from "./check-result.ts";

export function checkLeader({
  leader,
  master,
}: Pick<StatusView, "leader" | "master">): CheckResult {
  if (leader && !master.leads) {
    const why = `The standby ${master.id} responded instead. It knows the leader's alerts only after a delay, and cannot check the database, the bucket or other standbys.`;
    const todo = `Run this where ${leader.address} is reachable, or use a master's --proxy-port.`;
    return warn("leader", `${leader.id} is the leader, but did not respond`, why, todo);
  }
  if (leader) return ok("leader", `${leader.id} is the leader in term ${leader.term}`);
  const why = "No work is scheduled until a leader is elected, which normally takes seconds.";
  const todo = "Check the masters' logs. `skein master list` shows which are running.";
  return bad("leader", "no leader", why, todo);
}

export function checkStandbys({ items, survives }: MastersView): CheckResult {
  const away = items.filter(({ state }) => state === "away").map(({ id }) => id);
  if (away.length === 0) return ok("standbys", survives);
  const what = `${listed(away)} ${away.length === 1 ? "is" : "are"} unreachable`;
  return warn("standbys", what, survives, "Restart it, or do not rely on it for failover.");
}

export function checkMasterClocks({ items }: MastersView): CheckResult {
  const known = items.flatMap(({ clockMs }) => (clockMs === null ? [] : [Math.abs(clockMs)]));
  if (known.length < 2) return ok("masters' clocks", "only one clock is known");
  const worst = Math.max(...known);
  return judged(clockLevel(worst), {
    check: "masters' clocks",
    what: `up to ${duration(worst)} apart`,
    why: "Job timestamps and log ages jump when the leader changes.",
    todo: ntp,
  });
}

export function checkWorkers(
  workers: readonly WorkerView[],
  { tasks }: Pick<StatusView, "tasks">,
): CheckResult {
  const of = (...states: string[]) => workers.filter(({ state }) => states.includes(state));
  const active = of("active").length;
  const waiting = tasks.ready + tasks.waiting + tasks.backoff;
  const start = "skein worker, skein up --workers 2, or your application if it hosts a worker";
  if (active === 0 && waiting > 0) {
    const why = `${plural(waiting, "task")} waiting, with no worker to run on.`;
    // Only the masters know whether this has outlasted a deploy, so `checkAttention` decides whether it fails.
    return warn("workers", "none is active", why, start);
  }
  // A hosted worker returns under another id. The masters report it if its app has not returned.
  const gone = of("lost", "suspect")
    .filter(({ state, places }) => state !== "lost" || !places)
    .map(({ id, state }) => `${id} (${state})`);
  if (gone.length > 0) {
    const what = `${listed(gone)}; ${count(active)} active`;
    const why = "They stopped unexpectedly or cannot be reached; their tasks restart elsewhere.";
    return warn("workers", what, why, "Check those machines and restart the workers.");
  }
  if (active === 0) return warn("workers", "none is active", "No tasks can run.", start);
  return ok("workers", `${count(active)} active`);
}

export function checkArchive({
  archive,
  journal,
}: Pick<StatusView, "archive" | "journal">): CheckResult {
  const behind = Math.max(0, journal.index - archive.watermark);
  return judged(archiveLevel(behind), {
    check: "archive",
    what: `${plural(behind, "batch", "batches")} behind`,
    why: "Finished jobs cannot be evicted from memory, and the journal cannot be trimmed, until the archive catches up.",
    todo: "Check the leader's log and the data directory's disk performance.",
  });
}

/** Passes on the masters' own alerts. */
export function checkAttention({ attention }: Pick<OverviewView, "attention">): CheckResult {
  if (attention.length === 0) return ok("cluster", "the masters report no alerts");
  const level = attention.some((one) => one.level === "bad") ? bad : warn;
  const what = attention.map(({ text }) => text).join("\n");
  const hints = attention.flatMap(({ hint }) => (hint === null ? [] : [hint]));
  return level("cluster", what, "", hints.join("\n") || "skein status");
}

/** A level cap is deliberate, but should not be forgotten. */
export function checkCappedLevel({ levelHold }: Pick<StatusView, "levelHold">): CheckResult[] {
  if (!levelHold) return [];
  const { level, masters, release } = levelHold;
  const why = `The cluster can be rolled back to ${release}, but lacks the features and fixes of later levels.`;
  return [warn("feature level", `held at ${level} by ${listed(masters)}`, why, raiseLevelAdvice)];
}
