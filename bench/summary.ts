/** Fills the tables of docs/performance.md and README.md from bench/results, so that no figure is copied by hand. */
import { readFileSync } from "node:fs";
import { withSection } from "./document.ts";
import type { Report } from "./failover/report.ts";
import { shapes } from "./jobs/shapes.ts";
import { figure, type Row } from "./rows.ts";
import type { Saved } from "./suite.ts";

/** A figure with its unit, and when it was measured. */
interface Found {
  readonly text: string;
  readonly when: string;
}

type Line = readonly [what: string, own: Found, ...peers: (Found | undefined)[]];

export function withFigures(page: string): string {
  const tables = {
    jobs: jobsTable(),
    apps: table(["BullMQ"], appLines()),
    hosted: table(["BullMQ"], hostedLines()),
    tasks: table(["BullMQ", "graphile-worker"], taskLines()),
    postgres: table(["graphile-worker", "pg-boss"], postgresLines()),
    compute: table([], computeLines()),
    failover: table(["BullMQ"], failoverLines()),
    services: table(["nginx"], serviceLines()),
    size: table([], sizeLines()),
  };
  return Object.entries(tables).reduce((text, [name, one]) => withSection(text, name, one), page);
}

/** The README measures the API that it recommends, `enqueue` and steps, including rows that Skein loses. */
export function withSpeed(readme: string): string {
  const named = (what: string, row: RegExp) => [
    what,
    ...sides("named-jobs", row).map(({ text }) => text),
  ];
  const lines = [
    ["on one machine with 2 cores", "Skein on SQLite", "BullMQ on Redis"],
    ["---", "---:", "---:"],
    named("64 concurrent callers, fire-and-forget", /^64 callers, fire-and-forget ÷/),
    named("64 concurrent callers, awaiting each result", /^64 callers, awaiting/),
    named("enqueuing 50,000 delayed jobs", /delayed jobs ÷/),
    ["latency of a durable step, p99", find("apps", /^a step, p99/).text, ""],
  ];
  return withSection(readme, "speed", markdownOf(lines));
}

function jobsTable(): string {
  const rows = jobRows();
  const whens = [...new Set(rows.map(({ when }) => when))].join("; ");
  const lines = [
    ["what", "Skein", "BullMQ", "graphile-worker", "Skein ÷ BullMQ"],
    ["---", "---:", "---:", "---:", "---:"],
    ...rows.map(({ row, cells }) => [...cells, row.sides ? figure(row.value) : ""]),
  ];
  return `${markdownOf(lines)}\n\nMeasured: ${whens}.`;
}

/** Every row that was measured, the shapes first. Its cells are its title and the figures of the three systems. */
function jobRows() {
  const saved = read("jobs") as Saved; // as suite.ts wrote it
  const names = new Set([...Object.keys(shapes), ...Object.keys(saved)]);
  return [...names].flatMap((name) => {
    const measured = saved[name];
    if (!measured) return [];
    const { date, version, rows } = measured;
    return rows.map((row) => {
      const rates = row.sides?.map((rate) => `${figure(rate)} /s`);
      const [own = `${figure(row.value)} ${row.unit}`, bullmq = "", graphile = ""] =
        row.cells ?? rates ?? [];
      const cells = [row.what.replace(" ÷ BullMQ", ""), own, bullmq, graphile];
      return { row, cells, when: whenOf(date, version) };
    });
  });
}

function appLines(): Line[] {
  const own = (what: string, row: RegExp): Line => [what, find("apps", row)];
  const named = (what: string, row: RegExp): Line => [what, ...sides("named-jobs", row)];
  return [
    named("64 callers, fire-and-forget", /^64 callers, fire-and-forget ÷/),
    named("the same, with 2 ms added to each fsync", /each fsync/),
    named("64 callers, awaiting each result", /^64 callers, awaiting/),
    named("jobs that wait 200 ms, concurrency 200", /^jobs that wait 200 ms, concurrency 200 /),
    named("enqueuing 50,000 delayed jobs", /delayed jobs ÷/),
    named("flows of 10 children using `after`, whose parent reads 10 results", /`after`/),
    own("step latency, p99", /^a step, p99/),
    own("event to resumed code, p99", /^event .* p99/),
    own("file saved, until a job runs the new code", /file saved/),
  ];
}

function hostedLines(): Line[] {
  const rates = ["64 callers, fire-and-forget", "a backlog of 15,000 jobs"].flatMap((load) =>
    [10, 200].map((atOnce) => `${load}, concurrency ${atOnce}`),
  );
  const costs = ["from the import until registered", "memory added to the host, after 1,000 jobs"];
  return [
    ...rates.map((what): Line => [what, ...sides("hosted", new RegExp(`^${what} ÷`))]),
    ...costs.map((what): Line => [what, find("hosted", new RegExp(`^${what}`))]),
  ];
}

function taskLines(): Line[] {
  const goal = (what: RegExp) => find("goals", what);
  const p99 = (what: RegExp): Found => {
    const { row, when } = goal(what);
    return { text: row.p99 === undefined ? "" : `${figure(row.p99)} ms`, when };
  };
  return [
    [
      "throughput of one large job",
      goal(/^no-op tasks, end/),
      goal(/always: no-op/),
      goal(/tuned preset: no-op/),
    ],
    [
      "round trip of one task, p50",
      goal(/result, p50/),
      goal(/always: one task/),
      goal(/tuned preset: one task/),
    ],
    [
      "round trip of one task, p99",
      goal(/result, p99/),
      p99(/always: one task/),
      p99(/tuned preset: one task/),
    ],
  ];
}

function postgresLines(): Line[] {
  const own = (what: string, row: RegExp): Line => [what, find("cloud", row)];
  const jobs = (what: string, row: string): Line => [
    what,
    ...sides("cloud", new RegExp(`${row} ÷ graphile`)),
    sides("cloud", new RegExp(`${row} ÷ pg-boss`))[1],
  ];
  return [
    jobs("64 callers in one program, over HTTP", "one program: Skein"),
    jobs("the same in SQL", "one program: Skein in SQL"),
    jobs("4 producers, over HTTP", "producers: Skein"),
    jobs("the same in SQL", "producers: Skein in SQL"),
    own("tasks of one large job, as a multiple of SQLite's rate", /on SQLite/),
    own("SQL enqueue, until the task starts, p99", /^SQL enqueue/),
    own("leader killed, longest wait for a result", /SIGKILL/),
    own("master startup on an empty disk, with 1 GB of results", /1,000 MB of results/),
    own("upload of 400 MB, until a bucket has it", /^upload of/),
    own("the same file directly to that bucket", /directly/),
  ];
}

function computeLines(): Line[] {
  return allOf("compute").map((found) => [found.row.what, found]);
}

function failoverLines(): Line[] {
  const { rows, date, versions } = read("failover") as Report; // as failover/main.ts wrote it
  const killed = (system: string): Found => {
    const row = rows.find(({ what, on }) => what.startsWith("worker killed") && on === system);
    if (!row) throw new Error(`bench/results/failover.json has no killed worker for ${system}.`);
    return { text: `${figure(row.figures.p50)} ms`, when: whenOf(date, versions["skein"]) };
  };
  return [
    ["leader killed, until a new task starts, p99, SQLite", find("goals", /start, p99, SQLite/)],
    ["the same on etcd", find("goals", /start, p99, etcd/)],
    ["leader's host silent, until the next result, p99", find("fleet", /host silent/)],
    ["worker killed, until its task runs elsewhere, p50", killed("sqlite"), killed("BullMQ")],
  ];
}

const addedTime = () => find("calls", /^added latency, p50,/);
const toMany = () => find("data", /to 16 workers/);

function serviceLines(): Line[] {
  return [
    ["gateway latency per call, p50", addedTime()],
    ["calls through one gateway", ...sides("calls", /^calls per second/)],
    ["CPU time per call, as a multiple of nginx's", find("calls", /per call ÷ nginx/)],
    ["failed calls while a version is deployed", find("calls", /is deployed/)],
    ["512 MiB from worker to worker", find("data", /one core each/), find("data", /HTTP, and SHA/)],
    ["the same over TLS", find("data", /^the same over TLS/), find("data", /TLS, and SHA/)],
    ["512 MiB to 16 workers, as a multiple of one transfer", toMany()],
  ];
}

function sizeLines(): Line[] {
  return [
    ["submitting 1,000,000 tasks", find("goals", /tasks: submit/)],
    ["master memory for those tasks, excluding inputs", find("goals", /memory beyond/)],
    ["master startup with those tasks", find("goals", /cold start/)],
    ["rate with 1,000 workers, as a multiple of that with 10", find("goals", /simulated workers/)],
    ["`skein run -- true`", find("goals", /^skein run/)],
    ["the first `skein status --at`", find("past", /^first `skein status/)],
  ];
}

function table(peers: readonly string[], lines: readonly Line[]): string {
  const head = ["what", "Skein", ...peers, "measured"];
  const rule = ["---", "---:", ...peers.map(() => "---:"), "---"];
  const rows = lines.map(([what, own, ...others]) => {
    const whens = new Set([own, ...others].flatMap((one) => one?.when ?? []));
    return [what, own.text, ...peers.map((_, at) => others[at]?.text ?? ""), [...whens].join("; ")];
  });
  return markdownOf([head, rule, ...rows]);
}

function markdownOf(lines: readonly (readonly string[])[]): string {
  return lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

function allOf(suite: string) {
  const saved = read(suite) as Saved; // as suite.ts wrote it
  return Object.values(saved).flatMap(({ date, version, rows }) =>
    rows.map((row) => ({
      row,
      text: `${figure(row.value)} ${row.unit}`,
      when: whenOf(date, version),
    })),
  );
}

function find(suite: string, what: RegExp): Found & { readonly row: Row } {
  const found = allOf(suite).find(({ row }) => what.test(row.what));
  if (found) return found;
  throw new Error(
    `bench/results/${suite}.json has no row like ${what}. Measure it with the peers.`,
  );
}

/** Skein's rate and the peer's, from a row that has both. */
function sides(suite: string, what: RegExp): [Found, Found] {
  const { row, when } = find(suite, what);
  if (!row.sides) throw new Error(`"${row.what}" was measured without its peer.`);
  const [own, peer] = row.sides;
  return [
    { text: `${figure(own)} /s`, when },
    { text: `${figure(peer)} /s`, when },
  ];
}

const whenOf = (date: string, version = "?"): string => `${date.slice(0, 10)}, ${version}`;

function read(suite: string): unknown {
  return JSON.parse(readFileSync(new URL(`./results/${suite}.json`, import.meta.url), "utf8"));
}
