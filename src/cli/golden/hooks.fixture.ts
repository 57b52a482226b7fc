// The fake cluster's answers about hooks.

import type { HookView } from "../../client/index.ts";
import { restoredReason } from "../../display/schedule-text.ts";
import { noon, type FakeRoutes } from "../fakes.fixture.ts";

const hoursAgo = (hours: number) => new Date(Date.parse(noon) - hours * 3_600_000).toISOString();

const refund: HookView = {
  name: "refund",
  by: "ana",
  on: ["job.failed"],
  for: ["order"],
  task: "refund",
  signed: false,
  paused: false,
  pausedReason: null,
  stopped: {
    why: "Its owner, ana, no longer has a token that may submit.",
    hint: "skein token create ana",
  },
  waiting: 12,
  lost: 0,
  jobs: 1_204,
  failures: 0,
  last: { job: "9b03d5aa00112233", created: hoursAgo(2) },
  set: hoursAgo(100),
};

const chat: HookView = {
  ...refund,
  name: "chat",
  on: ["job.failed", "trouble.began"],
  for: [],
  task: null,
  signed: true,
  paused: true,
  pausedReason: restoredReason,
  stopped: null,
  waiting: 0,
  failures: 2,
};

export const hookRoutes: FakeRoutes = {
  "GET /v1/hooks": () => ({ items: [chat, refund] }),
  "GET /v1/hooks/refund": () => refund,
  "GET /v1/hooks/chat": () => chat,
  "PUT /v1/hooks/refund": () => ({ ...refund, changed: true }),
  "PUT /v1/hooks/chat": () => ({ ...chat, changed: false }),
  "PATCH /v1/hooks/chat": () => ({ ...chat, changed: true }),
  "DELETE /v1/hooks/refund": () => ({ name: "refund", done: true }),
};
