// Writes the report on a story, with the counts and the present that a test gives.

import type { ReportView } from "../../../protocol/point-in-time/incident-routes.ts";
import type { SpanFacts } from "../../point-in-time/incident-facts.ts";
import type { Now } from "./advice.ts";
import { reportOf } from "./report.ts";
import { noon, type Story } from "./story.fixture.ts";

export const none = { attempts: 0, tasks: 0, jobs: [], jobCount: 0, errors: [] };

/** It is ten minutes after noon, and m2 leads. Times in sentences are cut to the time of day. */
export async function reportOn(
  story: Story,
  now: Partial<Now> = {},
  facts: Partial<SpanFacts> = {},
): Promise<ReportView> {
  const span = { since: noon, until: noon + 600_000 };
  const counts = { submitted: 0, succeeded: 0, waitingMax: 0, paceBefore: null, cut: null };
  const lists = {
    backlog: { ms: 0, succeeded: 0 },
    lost: [],
    lostJobs: { first: [], total: 0 },
    ends: [],
    newCode: [],
    newVersions: [],
    blamed: none,
    others: none,
  };
  const report = reportOf({
    ...span,
    findings: (await story.incidents()).flatMap(({ findings }) => findings),
    rows: story.rows.filter(({ kind }) => kind === "queue.changed" || kind === "app.changed"),
    facts: { ...span, ...counts, ...lists, ...facts },
    now: {
      wall: span.until,
      own: "m2",
      leader: "m2",
      journal: { engine: "sqlite", bytes: 1_000_000 },
      freeBytes: undefined,
      workers: new Map(),
      jobs: new Map(),
      remedies: new Map(),
      masters: new Set(["m2"]),
      down: new Set(),
      pausedQueues: new Set(),
      ...now,
    },
  });
  return JSON.parse(JSON.stringify(report).replaceAll(/2026-11-17T(.{8})Z/g, "$1")) as ReportView;
}
