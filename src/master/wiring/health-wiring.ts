// Connects the parts that observe the cluster: alerts, lost batches and the point-in-time process.

import { dirname } from "node:path";
import { databaseOf } from "../../journal/postgres/database.ts";
import { backlogSampler } from "../health/metrics/backlogs.ts";
import { ProgressWatch } from "../health/progress/progress-watch.ts";
import { archivedDuration } from "../health/progress/usual-durations.ts";
import { monitoredAlerts } from "../health/alerts/health-checks.ts";
import { LostCommitsWatch } from "../health/alerts/lost-commits-watch.ts";
import { StorageWatch } from "../health/alerts/storage-watch.ts";
import { blockingStalls } from "../health/alerts/check-progress.ts";
import { watchHealth, type Health } from "../health/alerts/health.ts";
import { journalFailure } from "../masters/leading/known-leader.ts";
import { standbysOf } from "../masters/peers/addresses.ts";
import { PointInTimeClient } from "../point-in-time/point-in-time-client.ts";
import { StallWarnings } from "../workers/stall-warnings.ts";
import { StrandedJobs } from "../workers/stranded-jobs.ts";
import type { SendWarning } from "../workers/warning-schedule.ts";
import type { Wiring } from "./context.ts";

export function wireHealth(wiring: Wiring): Health {
  const { identity, loop, metrics, dir, workersDir, log, parts, clock } = wiring;
  const sampleBacklog = backlogSampler(clock, wiring.stores.archive);
  const send: SendWarning = (worker, warning) => parts().sessions.sendTo(worker, warning);
  const [stranded, stallWarnings] = [new StrandedJobs(send), new StallWarnings(send)];
  const progress = new ProgressWatch({
    clock,
    resetProgressRepeats: (job, task) => parts().sessions.activity.resetProgressRepeats(job, task),
    signsOf: (...attempt) => parts().sessions.activity.signsOf(...attempt),
    isStarted: (...attempt) => parts().sessions.isStarted(...attempt),
    awaitedBy: (...task) => parts().waits.awaitedBy(...task),
    unhealthy: (state) => parts().sessions.conditions.unhealthy(state),
    recallDuration: (task) => archivedDuration(parts().archive, task, clock.wall()),
  });
  const storage = new StorageWatch({ clock, loop, journal: wiring.stores.journal });
  return watchHealth({
    progress,
    clock,
    loop,
    log,
    metrics,
    own: identity.id,
    dataDir: workersDir === undefined ? dir : dirname(workersDir),
    ownDir: dir,
    sample(state) {
      sampleBacklog(state);
      parts().lostCommits.poll(state);
      if (loop.leads) storage.poll();
    },
    isIdle: () => progress.isIdle && (!loop.leads || stranded.isIdle),
    track(state) {
      const canCommit = !journalFailure(parts());
      progress.tick(state, loop.time(), { term: loop.leads ? state.term : 0, canCommit });
      if (!loop.leads) return;
      stranded.poll(state, clock.now());
      stallWarnings.poll(state, clock.now(), blockingStalls(state, loop.time(), progress));
    },
    failingTasks: () => parts().archive.failingTasks,
    live: () => standbysOf(parts()),
    alerts: (state) => monitoredAlerts(parts(), state, loop.time()),
  });
}

export function wireLostCommits({
  identity,
  loop,
  dir,
  stores,
  log,
  parts,
  clock,
}: Wiring): LostCommitsWatch {
  const [database, live] = [databaseOf(stores.journal), () => parts().peers.live()];
  return new LostCommitsWatch({ clock, log, loop, own: identity.id, dir, database, live });
}

export function wirePointInTime({
  identity,
  loop,
  dir,
  stores,
  log,
  parts,
  clock,
}: Wiring): PointInTimeClient {
  const { history, journal } = stores;
  return new PointInTimeClient({
    owner: { master: identity.id, dir, journalId: journal.journalId },
    clock,
    log,
    write: () => history.write(),
    present: () => ({
      index: history.added,
      wall: clock.wall(),
      isCurrent: loop.leads || parts().leadership.leaderElsewhere() !== undefined,
    }),
  });
}
