import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import {
  incidentRoutes,
  type ReportView,
} from "../../../protocol/point-in-time/incident-routes.ts";
import { countSpan } from "../../health/incidents/tally.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { HistoricalStates } from "../../point-in-time/historical-states.ts";
import { ApiWorld } from "../api-world.fixture.ts";

let world: ApiWorld;
let failedJob: string;
/** The first job has ended by `quiet`, and w3 fails from `since` on. */
const times = { quiet: 0, since: 0 };

/** Returns a time that lies between the batches so far and all later ones. */
async function between(): Promise<number> {
  const wall = world.clock.wall() + 1;
  await world.pass(2);
  return wall;
}

beforeAll(async () => {
  world = await ApiWorld.open({}, "m1", undefined, { keepsHistory: true });
  const w1 = await world.register("w1", { cpu: 4_000 });
  await world.work(w1, await world.submit([1, 2, 3]));
  times.quiet = await between();
  const w3 = await world.register("w3", { cpu: 4_000 });
  times.since = await between();
  failedJob = await world.submit([1, 2, 3, 4, 5, 6, 7, 8], {}, { retry: { attempts: 1 } });
  const error = (task: number) =>
    JSON.stringify({ message: "exit code 1", tail: `starting\nENOSPC: frame ${task}\n` });
  await world.work(w3, failedJob, (task) => ({ code: endReasons.exit.code, text: error(task) }));
  await world.work(w1, failedJob);
  const text = "Worker w3 is failing tasks that succeed on other workers.";
  const alert = { name: "WorkerFailing", about: "w3", level: "warn", text, hint: null } as const;
  await propose(world.master, {
    kind: "setAlert",
    alert: { ...alert, since: times.since },
    until: null,
  });
});
afterAll(() => world[Symbol.asyncDispose]());

const iso = (wall: number) => new Date(wall).toISOString();

async function report(query: string): Promise<ReportView> {
  return incidentRoutes.report.answer.parse((await world.get(`/v1/report?${query}`)).json);
}

async function incidents(query = "") {
  return incidentRoutes.incidents.answer.parse((await world.get(`/v1/incidents${query}`)).json)
    .items;
}

test("the list has the incidents that overlap the span", async () => {
  expect(await incidents()).toMatchObject([
    { since: iso(times.since), until: null, findings: [{ kind: "WorkerFailing", about: ["w3"] }] },
  ]);
  expect(await incidents(`?until=${iso(times.quiet)}`)).toEqual([]);
});

test("the report on an incident counts its harm, and says what to do and what had changed", async () => {
  const id = (await incidents())[0]?.id;
  const said = await report(`incident=${id}`);
  const job = failedJob.slice(0, 8);
  expect(said.text).toBe("Worker w3 is failing tasks that succeed on other workers.");
  expect(said.todo.map(({ command }) => command)).toEqual([
    "skein worker cordon w3",
    null,
    `skein job retry ${job}`,
  ]);
  expect(said.harm).toEqual([
    `4 attempts failed. 4 tasks of job ${job} (echo) failed permanently.`,
  ]);
  expect(said.jobs?.map((one) => [one.id, one.created >= said.since])).toEqual([[failedJob, true]]);
  expect(said.proof).toEqual([
    "w3 failed 4 of 4 attempts. Other workers failed 0 of 4 attempts of the same tasks.",
  ]);
  expect(said.errors).toEqual([
    { count: 4, message: expect.stringContaining("exit code 1 (ENOSPC: frame ") as string },
  ]);
  expect(said.before.map(({ text }) => text).join()).toMatch(/w3\b.* joined/);
  expect(said.unknown).toEqual(["Only the errors can explain why tasks failed on w3."]);
});

test("the report on a quiet span says what happened in it, and where the history begins", async () => {
  const said = await report(`until=${iso(times.quiet)}`);
  expect(said.text).toMatch(
    /^No incident was recorded from .* 1 job submitted, 3 tasks succeeded, and none failed\./,
  );
  expect([said.findings, said.todo, said.harm]).toEqual([[], [], []]);
  expect(said.unknown).toEqual([expect.stringMatching(/^The history begins at /)]);
});

test.each([
  ["incident=99999", 404, "There is no incident"],
  ["incident=abc", 404, "There is no incident"],
  ["incident=1&since=1", 400, "already defines its time range"],
  ["since=2999-01-01T00:00Z", 400, "begins in the future"],
  ["since=2020-01-02T00:00Z&until=2020-01-01T00:00Z", 400, "ends before it begins"],
  ["since=99999", 400, "in the future"],
  ["since=yesterday", 400, "a time such as"],
])("?%s is refused", async (query, status, words) => {
  const answer = await world.get(`/v1/report?${query}`);
  expect([answer.status, answer.text]).toEqual([status, expect.stringContaining(words)]);
});

test("a count that runs out of time says how far it has come", async () => {
  const { journal, loop, history } = world.master;
  await history.flush();
  const moments = new HistoricalStates({
    master: "m1",
    dir: world.folder,
    journalId: journal.journalId,
  });
  await moments.refresh({ index: loop.durableIndex, wall: world.clock.wall(), isCurrent: true });
  const question = {
    since: 0,
    until: world.clock.wall(),
    suspects: { workers: [], tasks: [], queues: [] },
  };
  expect(await countSpan(moments, question, Infinity)).toMatchObject({ cut: null, succeeded: 7 });
  const cut = await countSpan(moments, question, -1);
  expect(cut).toMatchObject({ cut: "time", succeeded: 0 });
  expect(cut.until).toBeLessThan(times.quiet);
});

describe("without a history", () => {
  test("the report has what the timeline knows, and says what is missing", async () => {
    await rm(join(world.folder, "history"), { recursive: true });
    const said = await report("");
    expect(said.findings).toMatchObject([{ kind: "WorkerFailing" }]);
    expect(said.todo.map(({ command }) => command)).toEqual(["skein worker cordon w3", null]);
    expect(said.harm).toEqual([]);
    expect(said.unknown[0]).toMatch(/^Impact, .* were not analyzed\. The history on m1 /);
  });
});
