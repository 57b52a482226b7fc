/** The rates of jobs and workflows at full speed, beside the peers. */
import { previousRelease } from "../../test/released/releases.ts";
import { jobsPerSend, stepsEach, subscribers } from "../lib/application.ts";
import { hasChosenRow } from "../lib/choice.ts";
import { installPrevious } from "../lib/release.ts";
import { samplesOf, type Row } from "../lib/rows.ts";
import { compareRates, type Entrant } from "../systems/compare.ts";
import type { Load } from "../systems/side.ts";
import { startDatabase } from "../systems/stores.ts";
import type { SystemName } from "../systems/system.ts";

interface Shape extends Load {
  readonly what: string;
  /** A round is this many jobs, instead of a time. */
  readonly jobs?: number;
}

const plans = {
  full: { rounds: 7, seconds: 2, scale: 1 },
  quick: { rounds: 1, seconds: 0.1, scale: 0.005 },
};

/** Stands for the previous release in a list of systems. */
const previous = Symbol();

const stream: Shape = { what: "64 callers, fire-and-forget", work: "plain", callers: 64 };

function separate(programs: number): Shape {
  return { what: `${programs} separate programs`, work: "plain", callers: 1, programs };
}

export function sqliteRates(quick: boolean): Promise<Row[]> {
  const backlog = { concurrency: 10, isBacklog: true, jobs: 15_000 };
  const shapes: Shape[] = [
    stream,
    { ...stream, what: `${stream.what}, concurrency 10`, concurrency: 10 },
    { ...stream, what: "64 callers, awaiting each result", work: "answer" },
    separate(quick ? 2 : 16),
    { ...stream, what: "enqueuing 50,000 delayed jobs", work: "delayed", jobs: 50_000 },
    { ...stream, what: "a backlog of 15,000 jobs, concurrency 10", ...backlog },
  ];
  return measure(["Skein", previous, "BullMQ on Redis"], shapes, { quick, onPostgres: false });
}

export function postgresRates(quick: boolean): Promise<Row[]> {
  const systems = ["Skein", "Skein in SQL", "BullMQ", "graphile-worker", "pg-boss"] as const;
  return measure(systems, [stream, separate(quick ? 1 : 4)], { quick, onPostgres: true });
}

/** A round sends messages, and the rows count their jobs. */
export async function topicRates(quick: boolean): Promise<Row[]> {
  const each = jobsPerSend("published");
  const shapes = [1_000, 100_000].map((jobs): Shape => {
    const what = `${jobs.toLocaleString("en-US")} jobs for ${subscribers.length} subscribers, 64 publishers`;
    return { what, work: "published", callers: 64, jobs: jobs / each };
  });
  const rows = await measure(["Skein", "pg-boss"], shapes, { quick, onPostgres: true, rounds: 3 });
  return rows.map(({ samples, ...row }) => ({
    ...row,
    samples: samplesOf(samples, (messages) => each * messages),
  }));
}

export function workflowRates(quick: boolean): Promise<Row[]> {
  const shapes = [1, 64].map((callers): Shape => {
    return { what: `${stepsEach} steps, ${callers} at a time`, work: "steps", callers };
  });
  return measure(["Skein", "Skein `--app`", previous, "DBOS"], shapes, { quick, onPostgres: true });
}

async function measure(
  systems: readonly (SystemName | typeof previous)[],
  shapes: readonly Shape[],
  { quick, onPostgres, rounds }: { quick: boolean; onPostgres: boolean; rounds?: number },
): Promise<Row[]> {
  const rows: Row[] = [];
  for (const { what, jobs, ...shape } of shapes) {
    if (!hasChosenRow(what)) continue;
    console.error(`${what} …`);
    await using open = new AsyncDisposableStack();
    const load = { ...shape, ...(onPostgres && { database: await startDatabase(open) }) };
    const entrants = systems.map((system): Entrant => {
      if (system !== previous) return { name: system, system, load };
      return {
        name: previousRelease,
        system: "Skein",
        load: { ...load, release: installPrevious(open) },
      };
    });
    const plan = {
      ...plans[quick ? "quick" : "full"],
      ...(jobs && { jobs }),
      ...(rounds && !quick && { rounds }),
    };
    rows.push({ what, unit: "/s", samples: await compareRates(entrants, plan) });
  }
  return rows;
}
