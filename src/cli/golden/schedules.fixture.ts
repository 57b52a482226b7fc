// The fake cluster's answers about schedules.

import type { ScheduleView } from "../../client/index.ts";
import { restoredReason } from "../../display/schedule-text.ts";
import { fakeJob, noon, page, type FakeRoutes } from "../fakes.fixture.ts";

const inHours = (hours: number) => new Date(Date.parse(noon) + hours * 3_600_000).toISOString();

const nightly: ScheduleView = {
  name: "nightly",
  by: "ana",
  cron: "30 2 * * *",
  timezone: "Europe/Berlin",
  everyMs: null,
  missed: "last",
  overlap: "follow",
  paused: false,
  pausedReason: null,
  task: "nightly.sh",
  kind: "command",
  queue: "default",
  labels: { team: "film" },
  command: "/srv/nightly.sh",
  argv: ["/srv/nightly.sh"],
  env: ["DATABASE_URL"],
  next: [13.5, 37.5, 61.5].map(inHours),
  last: { job: "9b03d5aa00112233", scheduled: inHours(-10.5), ended: "failed" },
  failures: 2,
  skipped: null,
  set: inHours(-100),
};

const { command: _command, argv: _argv, env: _env, ...ofTask } = nightly;
const poll: ScheduleView = {
  ...ofTask,
  name: "poll",
  cron: null,
  timezone: null,
  everyMs: 5_400_000,
  overlap: "skip",
  paused: true,
  pausedReason: restoredReason,
  stopped: { why: "It is still paused after a restore.", hint: "skein schedule resume --restored" },
  task: "square",
  kind: "function",
  next: [],
  last: { job: "77aa00112233ffee", scheduled: inHours(-2.5), ended: null },
  failures: 0,
  skipped: { scheduled: inHours(-1), kind: "overlap", why: "Job 77aa0011 had not ended." },
};

export const scheduleRoutes: FakeRoutes = {
  "GET /v1/schedules": () => page([nightly, poll]),
  "GET /v1/schedules/nightly": () => nightly,
  "GET /v1/schedules/poll": () => poll,
  "PUT /v1/schedules/nightly": () => ({ ...nightly, changed: true }),
  "PUT /v1/schedules/poll": () => ({ ...poll, changed: false }),
  "PATCH /v1/schedules/nightly": () => ({ ...nightly, changed: true }),
  "PATCH /v1/schedules/poll": () => ({ ...poll, changed: true }),
  "POST /v1/schedules/nightly/run": () => fakeJob({}),
  "POST /v1/schedules/poll/run": () => ({ ...fakeJob({ id: "77aa00112233ffee" }), skipped: true }),
  "DELETE /v1/schedules/nightly": () => ({ name: "nightly", done: true }),
};
