import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { endReasons } from "../../../protocol/model.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import { calendar } from "../../controllers/schedules/calendar.ts";
import { cron, owner } from "../../controllers/schedules/leader.fixture.ts";
import { ApiWorld, commandSpec } from "../api-world.fixture.ts";
import { endName, holder, said, type Holder } from "../tokens/holders.fixture.ts";

let world: ApiWorld;
beforeEach(async () => void (world = await ApiWorld.open()));
afterEach(() => world[Symbol.asyncDispose]());

const daily = { everyMs: 86_400_000, spec: commandSpec };
const put = (body: object, name = "s", who?: Holder) =>
  world.call("PUT", `/v1/schedules/${name}`, { ...who, body: JSON.stringify(body) });
const run = (body: object = {}, asked = {}) => world.post("/v1/schedules/s/run", body, asked);
const gone = "f".repeat(64);
const orderedKey = { key: "a", limit: 1, hold: true };

test.each([
  [{ everyMs: undefined }, "needs either a cron expression or an interval"],
  [{ cron: "* * * * *" }, "needs either a cron expression or an interval"],
  [{ everyMs: 999 }, "An interval of 999 ms is too short"],
  [{ start: "2099-02-01T00:00:00Z", end: "2099-01-01T00:00:00Z" }, "end is before its start"],
  [{ start: "2099-02-01 09:00" }, "must be a time with a zone"],
  [{ timezone: "UTC" }, "An interval cannot have a time zone"],
  [{ everyMs: undefined, cron: "0 0 31 2 *" }, "never matches any date"],
  [{ inputs: [1], lines: "1\n" }, "cannot have both inputs and lines"],
  [{ inputs: Array(300).fill("x".repeat(1_000)) }, "A schedule's inputs can have at most"],
  [{ lines: '@{"value":1,"refs":[{"job":"4f2a"}]}\n' }, "cannot refer to a job's outputs"],
  [{ lines: `@{"stored":{"hash":"${gone}","size":1}}\n` }, "is not stored"],
  [{ spec: { task: "t", code: { kind: "function", bundle: gone } } }, "is not stored"],
  [{ spec: { ...commandSpec, after: [] } }, "after"],
  [{ spec: { ...commandSpec, onFailure: "ask" } }, "would block the next runs"],
  [{ spec: { ...commandSpec, unique: "a" }, overlap: "allow" }, 'cannot use overlap "allow"'],
  [{ spec: { ...commandSpec, gang: true } }, "A gang must have 2 to"],
  [{ spec: { ...commandSpec, concurrency: orderedKey }, inputs: [1, 2] }, "only one input"],
])("a schedule that could never run is refused: %#", async (more, text) => {
  const answer = await put({ ...daily, ...more });
  expect(said(answer)).toMatch(/^4\d\d /);
  expect(said(answer)).toContain(text);
  expect((await world.get("/v1/schedules")).json).toMatchObject({ total: 0 });
});

test("a line and a zone that an older version has stored keep their times, with a warning", async () => {
  const line = { cron: "0 9 */2 * MON", spec: commandSpec };
  await put({ ...line, cron: "0 9 */2 * +MON" });
  const newer = await readState(world.master, ({ schedules }) => schedules.get("s")?.settings);
  if (!newer) throw new Error("The schedule was not stored.");
  const settings = { ...newer, timing: cron(line.cron, "BST"), fingerprint: "older" };
  await propose(world.master, { kind: "setSchedule", name: "s", ...owner, settings, calendar });
  const { next, warning } = (await world.get("/v1/schedules/s")).json;
  expect(warning).toMatch(/Asia\/Dhaka.*either day field/);
  expect((await put({ ...line, timezone: "BST" })).json).toMatchObject({ next, warning });
  expect(said(await put({ ...line, timezone: "Europe/London" }))).toContain("either day field");
  expect(said(await put({ ...line, timezone: "BST" }, "other"))).toContain("is an abbreviation");
});

test("a view names only the runs that the start, the end and the number allow", async () => {
  const [first, second] = ["2099-01-01T09:00:00.000Z", "2099-01-02T09:00:00.000Z"];
  const bounded = async (more: object) => (await put({ ...daily, start: first, ...more })).json;
  expect(await bounded({ end: second })).toMatchObject({ end: second, next: [first, second] });
  expect(await bounded({ runs: 1 })).toMatchObject({ runs: 1, runsLeft: 1, next: [first] });
  const past = { start: undefined, end: "2001-01-01T00:00:00Z" };
  expect(await bounded(past)).toMatchObject({ ended: true, paused: false, next: [] });
});

test("no view and no row of the timeline has the value of a variable", async () => {
  const code = { ...commandSpec.code, env: { SECRET: "hunter2" } };
  const set = await put({ ...daily, spec: { ...commandSpec, code } });
  expect(set.json).toMatchObject({ env: ["SECRET"], changed: true });
  const paths = ["/v1/schedules", "/v1/schedules/s", "/v1/events"];
  const answers = [set, await run(), ...(await Promise.all(paths.map((one) => world.get(one))))];
  expect(answers.at(-1)?.text).toContain("Schedule s was set to run echo every 1d");
  for (const { text } of answers) expect(text).not.toContain("hunter2");
});

test("a schedule remembers how its runs ended, and the metrics count those that fail", async () => {
  const worker = await world.register();
  await put(daily);
  const end = async (code: number) => {
    const job = String((await run()).json["id"]);
    await world.work(worker, job, () => ({ code, text: "{}" }));
    return (await world.get("/v1/schedules/s")).json;
  };
  await end(endReasons.exit.code);
  expect(await end(endReasons.exit.code)).toMatchObject({ last: { ended: "failed" }, failures: 2 });
  expect((await world.get("/metrics")).text).toContain('skein_schedules{state="failing"} 1');
  expect(await end(0)).toMatchObject({ last: { ended: "succeeded" }, failures: 0 });
});

test("a request for a run makes one job however often it is sent, and says when overlap skipped it", async () => {
  await put({ ...daily, overlap: "skip" });
  const keyed = { headers: { "idempotency-key": "once" } };
  const { id } = (await run({}, keyed)).json;
  expect((await run({}, keyed)).json).toEqual(expect.not.objectContaining({ skipped: true }));
  expect((await run()).json).toMatchObject({ id, skipped: true });
  expect((await run({ scheduled: "2027-03-01T02:30:00+01:00" })).json).toMatchObject({
    schedule: "s",
    labels: { scheduled: "2027-03-01T01:30:00.000Z" },
  });
});

test("the list comes in pages, by name", async () => {
  for (const name of ["b", "ab", "aa", "ac"]) await put(daily, name);
  const first = (await world.get("/v1/schedules?prefix=a&limit=2")).json;
  expect(first).toMatchObject({ total: 3, items: [{ name: "aa" }, { name: "ab" }] });
  const rest = await world.get(`/v1/schedules?prefix=a&cursor=${String(first["nextCursor"])}`);
  expect(rest.json).toMatchObject({ items: [{ name: "ac" }], nextCursor: null });
});

test("ending a person's tokens stops their schedules until somebody else sets them", async () => {
  const often = { ...daily, everyMs: 1_000 };
  await put(often, "s", await holder(world, "submitter", "ana"));
  expect((await endName(world, "ana")).json).toMatchObject({ schedules: ["s"] });
  const why = "Its owner, ana, no longer has a token that can submit jobs.";
  expect(said(await run())).toBe(`409 ${why}`);
  const status = async () => (await world.get("/v1/status")).text;
  await world.pass(2_000);
  expect(await status()).toContain(`Schedule s could not start its last run. ${why}`);
  await put(daily, "s", await holder(world, "operator", "olga"));
  expect((await run()).json).toMatchObject({ by: "olga" });
  expect(await status()).not.toContain("Schedule s");
});

test("a schedule's name and a concurrency key take any text that an id takes", async () => {
  const names = ["https://a.example/../b?c=%2F#d", "-x", ' "Müller", \\ ', "__proto__", "s/run"];
  for (const name of [...names, "🧶".repeat(255)]) {
    const path = `/v1/schedules/${encodeURIComponent(name)}`;
    const spec = { ...commandSpec, concurrency: { key: name, limit: 1 } };
    expect((await put({ ...daily, spec }, encodeURIComponent(name))).json).toMatchObject({ name });
    const { id } = (await world.post(`${path}/run`, {})).json;
    for (const field of ["schedule", "label.schedule"]) {
      const runs = await world.get(`/v1/jobs?filter=${encodeURIComponent(isTerm(field, name))}`);
      expect(runs.json["items"]).toMatchObject([{ id, schedule: name }]);
    }
    const listed = await world.get(`/v1/schedules?prefix=${encodeURIComponent(name)}`);
    expect(listed.json["items"]).toMatchObject([{ name }]);
    expect((await world.call("DELETE", path)).json).toEqual({ name, done: true });
  }
});

test("neither takes a long text or a control character, except for a line feed in a key", async () => {
  const withKey = (key: string) =>
    put({ ...daily, spec: { ...commandSpec, concurrency: { key, limit: 1 } } });
  expect(said(await put(daily, "x".repeat(256)))).toContain("more than 255 characters");
  expect(said(await withKey("x".repeat(256)))).toContain("more than 255 characters");
  expect(said(await put(daily, "a%0Ab"))).toContain("control character");
  expect(said(await withKey("a\u001bb"))).toContain("control character");
  expect((await withKey("a\nb")).status).toBe(200);
});

test("the pages of a list read only their own schedules, and see those that are set or removed", async () => {
  const names = Array.from({ length: 30 }, (_, i) => `${"cab"[i % 3]}${10 + i}`);
  for (const name of names) await put(daily, name);
  const list = async (query: string) => {
    const all: string[] = [];
    for (let cursor: unknown = ""; typeof cursor === "string";) {
      const { json } = await world.get(
        `/v1/schedules?limit=4${query}${cursor && `&cursor=${cursor}`}`,
      );
      all.push(...(json["items"] as { name: string }[]).map(({ name }) => name));
      cursor = json["nextCursor"];
    }
    return all;
  };
  const schedules = world.master.loop.peek((state) => state.schedules);
  const [scans, reads] = [
    vi.spyOn(schedules, Symbol.iterator as never),
    vi.spyOn(schedules, "get"),
  ];
  const copies = vi.spyOn(schedules, "values");
  expect(await list("")).toEqual(names.toSorted());
  expect([scans, reads, copies].map(({ mock }) => mock.calls.length)).toEqual([1, 30, 0]);
  await put(daily, "b0");
  expect(await list("&prefix=b")).toEqual(["b0", ...names.filter((name) => name[0] === "b")]);
  await world.call("DELETE", "/v1/schedules/b0");
  expect((await world.get("/v1/schedules?prefix=b&limit=1")).json["total"]).toBe(10);
});
