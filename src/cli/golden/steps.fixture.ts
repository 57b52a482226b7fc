// The job with steps in the golden files. No list has it.
//
//   0de70000  order, is suspended until its event comes

import type { StepsView } from "../../protocol/apps/step-views.ts";
import { counts, fakeJob, type FakeRoutes } from "../fakes.fixture.ts";

const id = "0de7000011112222";
const { created } = fakeJob({});
const until = new Date(Date.parse(created) + 3 * 86_400_000).toISOString();

const order = fakeJob({
  id,
  task: "order",
  state: "waiting",
  phase: "suspended",
  ended: null,
  tasks: 1,
  attempts: 2,
  counts: counts({ backoff: 1 }),
  suspended: { tasks: 1, task: 0, waits: [{ name: "paid", kind: "event", until }] },
});

const ended = { began: null, ended: created };
const declined = { name: "Error", message: "the card was declined" };
const tried = { attempt: 1, version: "v7", started: created, recorded: created };
const reserves = [{ ...tried, runMs: 42 }];
const charges = [
  { ...tried, runMs: 1_200, error: declined },
  { ...tried, attempt: 2, version: "v8", runMs: 900, error: declined },
];
const steps: StepsView = {
  job: id,
  task: 0,
  items: [
    {
      name: "reserve",
      kind: "step",
      state: "done",
      ...ended,
      value: { seats: 2 },
      tries: reserves,
    },
    { name: "charge", kind: "step", state: "failed", ...ended, error: declined, tries: charges },
    { name: "paid", kind: "event", state: "waiting", began: created, ended: null, until },
  ],
};

export const stepRoutes: FakeRoutes = {
  "GET /v1/jobs/0de7": () => order,
  [`GET /v1/jobs/${id}/steps`]: () => steps,
  "POST /v1/jobs/0de7/events/paid": () => ({ outcome: "accepted" }),
  "POST /v1/jobs/0de7/events/approved": () => ({ outcome: "duplicate" }),
  "POST /v1/jobs/0de7/events/confirmed": () => ({ outcome: "late" }),
};
