import { afterEach, beforeEach, expect, test } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import { routes } from "../../../protocol/routes.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";
import { archiveView } from "../cluster/status.ts";

let world: ApiWorld;
let worker: Awaited<ReturnType<ApiWorld["register"]>>;
/** The ids of the jobs, by the label `order`. */
let jobs: Record<string, string>;

beforeEach(async () => {
  world = await ApiWorld.open();
  worker = await world.register();
  jobs = {};
  const errors = { a: "no user 7", b: "no user 8", c: "mailbox is full\nat send", d: "", e: "" };
  for (const [order, message] of Object.entries(errors)) {
    const job = await world.submit([{ order }], {}, { queue: "mail", labels: { order } });
    jobs[order] = job;
    await settled();
    const text = JSON.stringify({ name: "SmtpError", message });
    const answer = () => (message === "" ? {} : { code: endReasons.finalError.code, text });
    if (order !== "e") await world.work(worker, job, answer);
  }
  jobs["f"] = await world.submit([null], {}, { labels: { customer: "a" }, delayMs: 3_600_000 });
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

const filtered = async (path: string, filter: string) =>
  (await world.get(`${path}?filter=${encodeURIComponent(filter)}`)).json;

async function listed(filter: string): Promise<string[]> {
  const { items } = routes.jobs.answer.parse(await filtered("/v1/jobs", filter));
  return items.map(({ id }) => id);
}

test("a list with previews shows each job's input and error, also after the job is retired", async () => {
  world.retire(jobs["c"] ?? "");
  const { items } = routes.jobs.answer.parse((await world.get("/v1/jobs?preview=true")).json);
  expect(items.map(({ inputText, error }) => [inputText, error?.name, error?.message])).toEqual([
    [undefined, undefined, undefined],
    ['{"order":"e"}', undefined, undefined],
    ['{"order":"d"}', undefined, undefined],
    ['{"order":"c"}', "SmtpError", "mailbox is full"],
    ['{"order":"b"}', "SmtpError", "no user 8"],
    ['{"order":"a"}', "SmtpError", "no user 7"],
  ]);
  expect((await world.get("/v1/jobs")).text).not.toContain("inputText");
});

test("errors are grouped across jobs, and a group's filter lists its jobs", async () => {
  const errors = async (filter: string) =>
    routes.jobErrors.answer.parse(await filtered("/v1/jobs:errors", filter));
  const { groups, ...rest } = await errors("queue:mail");
  expect(rest).toEqual({ total: 3, looked: 3, partial: null });
  expect(groups).toMatchObject([
    { count: 2, message: "no user 8", newest: { job: jobs["b"], task: 0 } },
    { count: 1, message: "mailbox is full", newest: { job: jobs["c"] } },
  ]);
  expect(await listed(groups[0]?.filter ?? "")).toEqual([jobs["b"], jobs["a"]]);
  expect((await errors("label.order=c")).groups).toHaveLength(1);
  expect((await errors("!state:failed")).groups).toEqual([]);
});

test("a failed job that is cancelled leaves its group, and no second cancel counts it", async () => {
  const errors = async () =>
    routes.jobErrors.answer.parse(await filtered("/v1/jobs:errors", "queue:mail"));
  const filter = (await errors()).groups[0]?.filter ?? "";
  expect(await listed(filter)).toHaveLength(2);
  await world.post(`/v1/jobs/${jobs["b"]}/cancel`, {});
  expect(await errors()).toMatchObject({
    total: 2,
    cancelled: 1,
    groups: [{ count: 1 }, { count: 1 }],
  });
  expect(await listed(filter)).toEqual([jobs["a"]]);
  const { json } = await world.post("/v1/jobs:cancel", { filter: "state:failed", dryRun: true });
  expect(json["items"]).toEqual([jobs["c"], jobs["a"]].map((id) => ({ id, ok: true })));
});

test("a group shows its distinct messages, and a job with two kinds of error shares it with neither", async () => {
  const fail = async (...statuses: number[]) => {
    const job = await world.submit(statuses, {}, { labels: { bank: "a" } });
    await settled();
    const left = [...statuses];
    await world.work(worker, job, () => ({
      code: endReasons.finalError.code,
      text: JSON.stringify({ name: "Error", message: `status code ${left.shift()}` }),
    }));
  };
  for (const statuses of [[402], [503], [503], [503, 402]]) await fail(...statuses);
  const groupsOf = async (filter: string) => {
    const { groups } = routes.jobErrors.answer.parse(await filtered("/v1/jobs:errors", filter));
    return groups.map(({ count, messages }) => [count, messages]);
  };
  expect(await groupsOf("label.bank=a")).toEqual([
    [2, ["status code 503"]],
    [1, ["status code 503", "status code 402"]],
    [1, ["status code 402"]],
  ]);
  expect(await groupsOf("label.order=a,b")).toEqual([
    [2, ["SmtpError: no user 8", "SmtpError: no user 7"]],
  ]);
});

test("a filter cannot exclude an error group by an id of 0.11.0, which would exclude nothing", async () => {
  expect(await filtered("/v1/jobs", "!error:3bb9602e655c")).toMatchObject({ code: "invalid" });
});

test("a label's value finds jobs without the label's name", async () => {
  expect(await listed("label.*=a")).toEqual([jobs["f"], jobs["a"]]);
  expect(await listed("label.*=a state:waiting")).toEqual([jobs["f"]]);
  expect(await listed("!label.*=b,c,d,e")).toEqual([jobs["f"], jobs["a"]]);
});

test("a search finds ids, tenants and labels, and label.* still finds only labels", async () => {
  const [a, f] = [jobs["a"] ?? "", jobs["f"]];
  const owned = await world.submit([null], {}, { tenant: "a", delayMs: 3_600_000 });
  expect(await listed("search:a")).toEqual([owned, f, a]);
  expect(await listed("search:a state:delayed")).toEqual([owned, f]);
  expect(await listed("label.*=a")).toEqual([f, a]);
  for (const state of ["", " state:delayed,failed"]) {
    expect(await listed(`search:${a},${owned.slice(0, 8)}${state}`)).toEqual([owned, a]);
    expect(await listed(`search:${owned.slice(0, 7)}${state}`)).toEqual([]);
  }
});

test("a waiting job is found by its label's value, whatever that looks like, and not by its name", async () => {
  const value = 'ä "b"\\';
  const odd = await world.submit([null], {}, { labels: { a: value }, delayMs: 3_600_000 });
  const waiting = (filter: string) => listed(`${filter} queue:default state:waiting`);
  expect(await waiting(`label.a=x,${JSON.stringify(value)}`)).toEqual([odd]);
  expect(await waiting(`!label.a=${JSON.stringify(value)}`)).toEqual([jobs["f"]]);
  expect([await waiting("label.*=a"), await waiting("!label.*=a")]).toEqual([[jobs["f"]], [odd]]);
});

test.each(["", "queue:mail", "label.*=a", "state:failed,waiting", "asks:false", "asks:true"])(
  "the counts for the filter '%s' are the totals of its lists",
  async (filter) => {
    const { total, states, phases } = routes.jobCounts.answer.parse(
      (await world.get(`/v1/jobs:counts?phases=true&filter=${encodeURIComponent(filter)}`)).json,
    );
    expect(total).toBe((await listed(filter)).length);
    for (const [state, count] of Object.entries({ ...states, ...phases })) {
      expect([state, count]).toEqual([state, (await listed(`${filter} state:${state}`)).length]);
    }
  },
);

test("a queue's activity adds up to its totals, and its backlog begins at nothing", async () => {
  const activity = async (query: string) =>
    routes.queueActivity.answer.parse((await world.get(`/v1/queues:activity${query}`)).json).items;
  const sum = (column: readonly number[] = []) => column.reduce((all, one) => all + one, 0);
  expect((await activity("")).map(({ queue }) => queue)).toEqual(["default", "mail"]);
  for (const span of ["15m", "24h"]) {
    const [mail] = await activity(`?queues=mail&span=${span}`);
    expect(mail?.totals).toEqual({ unfinished: 1, succeeded: 1, failed: 3, cancelled: 0 });
    expect([mail?.submitted, mail?.succeeded, mail?.failed].map(sum)).toEqual([5, 1, 3]);
    expect([mail?.backlog[0], mail?.backlog.at(-1)]).toEqual([0, 1]);
  }
});

test("the status says how far back the archive reaches, and whether its size is why", async () => {
  const archive = async () =>
    routes.status.answer.parse((await world.get("/v1/status")).json).archive;
  expect(await archive()).not.toHaveProperty("since");
  const { archive: stored } = world;
  const [row] = await stored.job(jobs["a"] ?? "");
  stored.add(stored.added + 1, 0, [{ kind: "retired", job: row?.number ?? 0 }]);
  await stored.prune({ bytesMax: 0 });
  const since = new Date(row?.ended ?? 0).toISOString();
  expect(archiveView(world.master)).toMatchObject({ since, cutBySize: false });
  const full = { ...world.master, archiveBytesMax: stored.extent.bytes };
  expect(archiveView(full)).toMatchObject({ since, cutBySize: true });
});

test("the status says how long ids are remembered, and which queues keep them for less", async () => {
  const ids = async () => routes.status.answer.parse((await world.get("/v1/status")).json).ids;
  const days30 = 30 * 86_400_000;
  await world.call("PATCH", "/v1/queues/mail", { body: JSON.stringify({ keepMs: 3_600_000 }) });
  expect(await ids()).toEqual({ keptMs: days30, queues: [{ name: "mail", keptMs: 3_600_000 }] });
  const { archive } = world;
  const [row] = await archive.job(jobs["a"] ?? "");
  archive.add(archive.added + 1, 0, [{ kind: "retired", job: row?.number ?? 0 }]);
  await archive.prune({ bytesMax: 0 });
  expect((await ids())?.keptMs).toBeLessThan(3_600_000);
});
