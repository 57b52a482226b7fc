// Tests list commands and bulk changes.

import { expect, test } from "vitest";
import { fakeCluster, fakeJob, fakeWorker, page, problem, run } from "../fakes.fixture.ts";
import { widthOf } from "../text/style.ts";
import { variable } from "./options.ts";

test("options and --filter become one filter, whose terms all hold", async () => {
  await using cluster = await fakeCluster({
    "GET /v1/jobs": () => page([]),
    "GET /v1/workers": () => page([fakeWorker()]),
    "GET /v1/queues": () => page([]),
  });
  const asked = async (args: string) => {
    const ran = await cluster.run(args);
    expect(ran).toMatchObject({ code: 0 });
    const { query = new URLSearchParams() } = cluster.requests.at(-1) ?? {};
    return [query.get("filter"), query.get("sort")];
  };
  const jobs = "job list --state failed,cancelled --queue film --label a=b --label c=d --oldest";
  expect(await asked(`${jobs} --filter created>2h`)).toEqual([
    "state:failed,cancelled queue:film label.a=b label.c=d created>2h",
    "created",
  ]);
  expect(await asked("job list")).toEqual([null, null]);
  expect(await asked("worker list --state lost --label rack=a --pool x")).toEqual([
    "state:lost pool:x label.rack=a",
    null,
  ]);
  expect(await asked("queue list --state paused")).toEqual(["state:paused", null]);
});

test("a document that holds a part only says so, where no program takes it for the whole", async () => {
  const items = [fakeJob()];
  await using cluster = await fakeCluster({
    "GET /v1/jobs": () => ({ items, total: 228, nextCursor: "c" }),
  });
  const { stdout, stderr } = await cluster.run("job list --json --limit 1");
  expect(JSON.parse(stdout)).toMatchObject({ total: 228, items: [{ id: items[0]?.id }] });
  expect(stderr).toBe("1 of 228 jobs are shown; --limit 10 shows more.\n");
});

test("a value finds ids and tenants too, but the JSON that scripts pipe into changes has only labels", async () => {
  const job = fakeJob({ tenant: "acme, inc" });
  await using cluster = await fakeCluster({
    "GET /v1/jobs": ({ query }) => page(query.get("filter") === "search:acme" ? [job] : []),
  });
  expect((await cluster.run("job list acme")).stdout).toMatch(/TENANT.*\n.*acme, inc/);
  const { stdout, stderr } = await cluster.run("job list acme --json");
  expect(JSON.parse(stdout)).toMatchObject({ total: 0 });
  expect(stderr).toMatch(/id or tenant of 1 other job.*--filter search:acme --json/s);
});

test.each([60, 80, 120, 200])("small jobs are told apart within %d columns", async (columns) => {
  const error = { task: 0, reason: "error", name: null, message: "満杯".repeat(100), group: "a" };
  const inputText = JSON.stringify({ to: "🧵".repeat(150) });
  const job = fakeJob({ tasks: 1, labels: { order: "A-1207" }, inputText, error });
  await using cluster = await fakeCluster({ "GET /v1/jobs": () => page([job]) });
  const { stdout } = await cluster.run("job list", { columns, env: { NO_COLOR: "1" } });
  expect(stdout).toMatch(/order=A-1207 +\{"to":"🧵.*\n {2}満杯/);
  expect(widthOf("満🧵a")).toBe(5);
  expect(Math.max(...stdout.split("\n").map(widthOf))).toBe(columns);
});

test("a variable of a command holds whatever stands behind its name", () => {
  const first = variable("OPTS=a=1,b=2");
  expect(variable("SEP= | ", first)).toEqual({ OPTS: "a=1,b=2", SEP: " | " });
  expect(() => variable("LIST")).toThrow("NAME=value");
});

test("what the master says of a filter is told, with exit 2", async () => {
  await using cluster = await fakeCluster({
    "GET /v1/jobs": () => problem("bad_request", 'filter: unknown field "stat".'),
  });
  const { code, stderr } = await cluster.run("job list --filter stat:failed");
  expect(code).toBe(2);
  expect(stderr).toContain('unknown field "stat"');
});

const [a, b] = [fakeJob().id, "00000000000000bb"];
const bulk = (body: string, more: object = {}) => {
  const { dryRun = false } = JSON.parse(body) as { dryRun?: boolean };
  const items = [a, b].map((id) => ({ id, ok: true }));
  return { matched: 2, done: dryRun ? 0 : 2, dryRun, items, ...(!dryRun && more) };
};

test("a bulk cancel looks first, and then changes what it has counted", async () => {
  await using cluster = await fakeCluster({
    "POST /v1/jobs:cancel": ({ body }) => bulk(body),
  });
  expect(await cluster.run("job cancel --filter label.team=film --dry-run")).toEqual({
    code: 0,
    stdout: `${a}\n${b}\n`,
    stderr: "Would cancel 2 jobs.\n",
  });
  expect(cluster.requests.map(({ body }) => JSON.parse(body) as unknown)).toEqual([
    { filter: "label.team=film", dryRun: true },
  ]);
  const ran = await cluster.run("job cancel --filter label.team=film --expect 2 --reason no");
  expect(ran).toEqual({ code: 0, stdout: "", stderr: "✔ 2 jobs cancelled.\n" });
  expect(cluster.requests.slice(1).map(({ body }) => JSON.parse(body) as unknown)).toEqual([
    { filter: "label.team=film", expectedCount: 2, dryRun: true, reason: "no" },
    { filter: "label.team=film", expectedCount: 2, dryRun: false, reason: "no" },
  ]);
});

test.each(["job retry --filter state:failed", `job retry ${a} ${b}`, `job recover ${a} ${b}`])(
  "%s names what it made, and what it could not do",
  async (command) => {
    const items = [
      { id: a, ok: true, job: "00000000000000cc" },
      { id: b, ok: false, code: "archive_gone", message: "It is gone.", hint: "Submit it." },
    ];
    await using cluster = await fakeCluster({
      "POST /v1/jobs:retry": ({ body }) => ({ ...bulk(body, { done: 1, items }), upTo: 2 }),
    });
    expect(await cluster.run(command)).toEqual({
      code: 8,
      stdout: "00000000000000cc\n",
      stderr: "✖ 00000000: It is gone. Submit it.\n1 job resumed, 1 job skipped.\n",
    });
  },
);

test.each([
  ["state:failed", 0],
  ["state:cancelled", 1],
])("a bulk retry of %s that finds only cancelled jobs exits with %i", async (filter, code) => {
  const items = Array.from({ length: 11 }, (_, i) => ({ id: `${i}`, ok: false, cancelled: true }));
  await using cluster = await fakeCluster({
    "POST /v1/jobs:retry": () => ({ matched: 11, done: 0, dryRun: true, items, upTo: 11 }),
  });
  expect(await cluster.run(`job retry --filter ${filter}`)).toMatchObject({
    code,
    stderr: expect.stringMatching(/^! 11 jobs were cancelled.*retry - --force`.\n11 jobs skipped/),
  });
});

test("a dry run lists and counts only the jobs that would change", async () => {
  const items = [
    { id: a, ok: true },
    { id: b, ok: false, code: "conflict", message: "It is needed." },
  ];
  await using cluster = await fakeCluster({
    "POST /v1/jobs:delete": () => ({ matched: 2, done: 0, dryRun: true, items }),
  });
  expect(await cluster.run("job delete --filter state:failed --dry-run")).toEqual({
    code: 0,
    stdout: `${a}\n`,
    stderr: "✖ 00000000: It is needed.\nWould delete 1 of 2 jobs.\n",
  });
});

test("a change of too many jobs for one request is counted first, and then made in parts", async () => {
  const cancelled: number[] = [];
  await using cluster = await fakeCluster({
    "POST /v1/jobs:cancel": ({ body }) => {
      const {
        limit,
        dryRun,
        upTo = 450,
      } = JSON.parse(body) as { limit?: number; dryRun: boolean; upTo?: number };
      if (limit === undefined) return problem("too_large", "Too many jobs match.");
      const numbers = Array.from({ length: Math.min(limit, upTo) }, (_, i) => upTo - i);
      if (!dryRun) cancelled.push(...numbers);
      const items = numbers.map((number) => ({ id: `${number}`, ok: true }));
      const next = upTo > limit ? upTo - limit : undefined;
      return { matched: items.length, done: dryRun ? 0 : items.length, dryRun, items, upTo, next };
    },
  });
  const cancel = (more: string) => cluster.run(`job cancel --filter queue:mail ${more}`);
  expect((await cancel("--dry-run")).stderr).toBe("Would cancel 450 jobs.\n");
  expect((await cancel("--expect 449")).stderr).toContain("450 jobs match, not 449.");
  expect(cancelled).toEqual([]);
  expect(await cancel("--expect 450")).toMatchObject({
    code: 0,
    stderr: "✔ 450 jobs cancelled.\n",
  });
  expect(cancelled).toEqual(Array.from({ length: 450 }, (_, i) => 450 - i));
});

test("a deletion by id names the other runs and the id that go with the job", async () => {
  const runs = [{ id: "5eed000000000000", relation: "retry", state: "succeeded" }];
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${a}`]: () => ({
      ...fakeJob({ id: a }),
      deletion: { jobs: 3, runs, callerId: "7" },
    }),
    [`DELETE /v1/jobs/${a}`]: () => ({ id: a, jobs: 3, pending: 0 }),
  });
  for (const flag of [" --dry-run", ""]) {
    const { stderr } = await cluster.run(`job delete ${a}${flag}`);
    expect(stderr).toMatch(/2 related jobs.*retry 5eed0000 \(succeeded\).*the id "7"/);
  }
  expect(cluster.requests.filter(({ query }) => query.get("deletion") === "true")).toHaveLength(2);
});

test("ids or a filter, not both and not none", async () => {
  expect(await run("job cancel")).toMatchObject({ code: 2 });
  expect((await run(`job retry ${a} --filter state:failed`)).stderr).toContain(
    "cannot be combined",
  );
  expect((await run(`job retry ${a} --expect 3`)).stderr).toContain("--expect requires --filter");
});

test("a worker is cordoned, given work again, and removed", async () => {
  await using cluster = await fakeCluster({
    "POST /v1/workers/w1/cordon": () => fakeWorker(),
    "GET /v1/workers/w1": () => fakeWorker(),
    "DELETE /v1/workers/w1": () => ({ id: "w1", done: true }),
  });
  const said = async (args: string) => (await cluster.run(args)).stderr;
  expect(await said("worker cordon w1 --reason upgrade")).toBe("✔ Worker w1 is cordoned.\n");
  expect(JSON.parse(cluster.requests[0]?.body ?? "")).toEqual({ reason: "upgrade" });
  expect(await said("worker uncordon w1")).toBe("✔ Worker w1 is accepting tasks again.\n");
  expect(JSON.parse(cluster.requests[1]?.body ?? "")).toEqual({ undo: true });
  expect(await said("worker remove w1")).toBe("✔ Worker w1 was removed.\n");
  expect(await said("worker remove w1 -n")).toContain("Would remove it: worker w1 is active");
  expect(JSON.parse((await cluster.run("worker remove w1 --json")).stdout)).toMatchObject({
    dryRun: false,
    items: [{ id: "w1", done: true }],
  });
});
