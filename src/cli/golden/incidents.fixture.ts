// The fake cluster's answers about incidents.

import type { IncidentView, ReportView } from "../../client/index.ts";
import type { FakeRoutes } from "../fakes.fixture.ts";

const failing = {
  kind: "WorkerFailing",
  about: ["w3"],
  text: "Worker w3 is failing tasks that other workers finish.",
  since: "2026-11-20T11:42:10.000Z",
  until: null,
};
const lost = {
  kind: "WorkerLost",
  about: ["w5"],
  text: "Worker w5 was lost at 2026-11-20T11:42:30Z: its process ended. It has not come back.",
  since: "2026-11-20T11:42:30.000Z",
  until: "2026-11-20T11:42:30.000Z",
};
const died = {
  kind: "LeaderLost",
  about: ["m1"],
  text: "Leader m1 died at 2026-11-19T23:40:07Z. m2 took over after 0.1 s. m1 came back at 2026-11-19T23:40:31Z.",
  since: "2026-11-19T23:40:07.000Z",
  until: "2026-11-19T23:40:07.100Z",
};

const slow = (master: string) => ({
  kind: "JournalSlow",
  about: [master],
  text: `Master ${master} was waiting for a slow journal for 17m.`,
  since: "2026-11-20T11:42:40.000Z",
  until: null,
  stopped: "2026-11-20T11:59:40.000Z",
});

const items: IncidentView[] = [
  {
    id: "4711",
    since: failing.since,
    until: null,
    text: failing.text,
    findings: [failing, lost, ...["m1", "m2", "m3"].map(slow)],
  },
  { id: "3980", since: died.since, until: died.until, text: died.text, findings: [died] },
];

const report: ReportView = {
  since: failing.since,
  until: "2026-11-20T12:00:00.000Z",
  text: failing.text,
  findings: [failing, lost, slow("m1")],
  todo: [
    { text: "Keep tasks away from w3.", command: "skein worker cordon w3" },
    {
      text: 'Look on the machine of w3 for the cause of its commonest error, "ENOSPC: no space left on device".',
      command: null,
    },
    {
      text: "When the failures have stopped, retry the failed tasks of 1 job.",
      command: "skein job retry 4f2a9c01",
    },
  ],
  harm: ["212 attempts failed. 9 tasks of job 4f2a9c01 (render) failed permanently."],
  proof: [
    "w3 failed 212 of 215 attempts. Other workers failed 0 of 1,160 attempts of the same tasks.",
  ],
  errors: [
    { count: 198, message: "ENOSPC: no space left on device" },
    { count: 14, message: "\u001b[2Jcleared" },
  ],
  before: [
    {
      at: "2026-11-20T11:38:00.000Z",
      text: "Worker w3 came back with version 0.2.1 instead of 0.2.0.",
    },
  ],
  during: [],
  unknown: ["Only the errors can tell why tasks failed on w3."],
};

export const incidentRoutes: FakeRoutes = {
  "GET /v1/incidents": () => ({ items }),
  "GET /v1/report": () => report,
};
