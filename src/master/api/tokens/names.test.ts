// What belongs to a token's name: jobs, keys, the audit, and a worker's session, logs and reads.

import { crc32 } from "node:zlib";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { encodePiece } from "../../../protocol/log-push.ts";
import { encodeLogRecord } from "../../../protocol/log-record.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld, commandSpec, settled } from "../api-world.fixture.ts";
import { browserOf, endName, holder, said, sessionOf, stateOf } from "./holders.fixture.ts";
import { unknownToken, submitAs, type Holder } from "./holders.fixture.ts";

let world: ApiWorld;
let ana: Holder;
let ci: Holder;
let olga: Holder;
let w1: Holder;
beforeEach(async () => {
  world = await ApiWorld.open();
  ana = await holder(world, "submitter", "ana");
  ci = await holder(world, "submitter", "ci");
  olga = await holder(world, "operator", "olga");
  w1 = await holder(world, "worker", "w1");
});
afterEach(() => world[Symbol.asyncDispose]());

const lines = (line: string) => ({
  body: `${JSON.stringify({ spec: commandSpec })}\n${line}\n`,
  type: "application/x-ndjson",
});

describe("a person", () => {
  test("owns the job, even if somebody else has just submitted the same text", async () => {
    const body = JSON.stringify({ spec: commandSpec, inputs: [1] });
    for (const form of [{ body }, lines("1")]) {
      const owners = [];
      for (const who of [ana, ci, {}, ana]) {
        owners.push((await world.call("POST", "/v1/jobs", { ...who, ...form })).json["by"]);
      }
      expect(owners).toEqual(["ana", "ci", "token", "ana"]);
    }
  });

  test.each(["nightly", "skein:client:1"])(
    "shares the key %s only with her other tokens",
    async (key) => {
      const submit = (who: Holder) =>
        submitAs(world, { ...who, headers: { ...who.headers, "idempotency-key": key } });
      const first = await submit(ana);
      expect(await submit(ci)).not.toBe(first);
      expect(await submit(await holder(world, "submitter", "ana"))).toBe(first);
    },
  );

  test("reads a reused key as she wrote it", async () => {
    await submitAs(world, ana, { key: "a/b" });
    const again = await world.post("/v1/jobs", { spec: commandSpec, inputs: [2], key: "a/b" }, ana);
    expect(said(again)).toContain('409 The key "a/b" already belongs to job');
  });

  test("changes only her own jobs by a filter that matches others too", async () => {
    const [hers, other] = [await submitAs(world, ana), await submitAs(world, ci)];
    const all = { filter: "queue:default" };
    expect((await world.post("/v1/jobs:cancel", all, ana)).json["items"]).toMatchObject([
      { id: hers },
    ]);
    expect((await world.post("/v1/jobs:cancel", all, olga)).json["items"]).toMatchObject([
      { id: other },
    ]);
    const cancelled = { filter: "state:cancelled" };
    expect((await world.post("/v1/jobs:retry", cancelled, ci)).json["items"]).toMatchObject([
      { id: other },
    ]);
  });

  test("still owns a retired job, but not an operator's retry of it", async () => {
    const retry = async (who: Holder) => {
      const job = await submitAs(world, ana);
      await world.post(`/v1/jobs/${job}/cancel`, {}, ana);
      world.retire(job);
      return world.post(`/v1/jobs/${job.slice(0, 8)}/retry`, { force: true }, who);
    };
    expect((await retry(ci)).status).toBe(403);
    expect((await retry(ana)).json["by"]).toBe("ana");
    expect((await retry(olga)).json["by"]).toBe("olga");
  });

  test("has the same name and role in a browser, which cannot make tokens", async () => {
    const browser = await browserOf(world, olga);
    expect((await world.get("/v1/whoami", browser)).json).toMatchObject({
      name: "olga",
      role: "operator",
    });
    expect((await world.get("/v1/tokens", browser)).status).toBe(403);
    const body = { hash: unknownToken().hash, role: "worker", invitation: true };
    expect(said(await world.post("/v1/tokens", body, browser))).toBe(
      "403 A browser session cannot create tokens.",
    );
  });

  test("is in the audit once for each change, also if she asks twice", async () => {
    const job = await submitAs(world, ana, { open: true, inputs: [1, 2] });
    await submitAs(world, ci);
    const worker = await world.register("w1", { gpu: 1_000 });
    const changes = [
      () => world.post(`/v1/jobs/${job}/close`, {}, olga),
      () => world.post(`/v1/jobs/${job}/tasks/0/cancel`, {}, olga),
      () => world.post(`/v1/jobs/${job}/cancel`, {}, olga),
      () => world.post("/v1/jobs:cancel", { filter: "by:ci" }, olga),
      () => world.call("PATCH", "/v1/queues/night", { ...olga, body: '{"paused":true}' }),
      () => world.post("/v1/workers/w1/cordon", {}, olga),
      () => world.post("/v1/workers/w1/drain", { undo: true }, olga),
      () => lose(worker).then(() => world.call("DELETE", "/v1/workers/w1", olga)),
    ];
    for (const [n, change] of changes.entries()) {
      expect((await change()).status).toBe(200);
      await change();
      const audit = await world.get("/v1/events?filter=by:olga+kind:user.asked");
      expect(audit.json["items"]).toHaveLength(n + 1);
    }
    expect(world.master.loop.peek(({ queues }) => queues.get("night")?.by)).toBe("olga");
  });
});

describe("a worker", () => {
  test("gets no session under another id, by its hello or by its registration", async () => {
    const before = stateOf(world);
    const byHello = await sessionOf(world, w1, "w2");
    const message =
      "This token is for worker w1, not for w2. Start it with --id w1, or join again.";
    expect(byHello.told).toEqual([{ kind: "refuse", code: "forbidden", message }]);
    expect(await (await sessionOf(world, w1, "w1", "w2")).closed).toContain(
      "does not match the hello",
    );
    expect(stateOf(world)).toEqual(before);
    expect(world.logged[0]?.fields).toMatchObject({ code: "forbidden", by: "w1" });
  });

  test("cannot undo an operator's cordon", async () => {
    await world.register();
    await world.post("/v1/workers/w1/cordon", {}, olga);
    const undone = await world.post("/v1/workers/w1/drain", { undo: true }, w1);
    expect(said(undone)).toBe("403 w1 is a worker; only an operator can undo a drain.");
  });

  test("reads a job's results only while one of its tasks needs them", async () => {
    const worker = await world.register();
    const [source, secret] = [await world.submit([1]), await world.submit([2])];
    for (const job of [source, secret]) await world.work(worker, job);
    const read = async (job: string) => (await world.get(`/v1/jobs/${job}/results`, w1)).status;
    const referring = lines(`@{"value":"${secret}","refs":[{"job":"${source}"}]}`);
    for (const submit of [
      () => world.submit([3], {}, { after: [{ job: source, mode: "all" }] }),
      async () => String((await world.call("POST", "/v1/jobs", referring)).json["id"]),
    ]) {
      const job = await submit();
      await expect.poll(() => read(source)).toBe(200);
      for (const other of [secret, job, "0".repeat(16)]) expect(await read(other)).toBe(403);
      await world.work(worker, job);
      expect(await read(source)).toBe(403);
    }
  });

  test("writes only the logs of what it ran, also after it was lost and the job was retired", async () => {
    const w2 = await holder(world, "worker", "w2");
    const first = await world.register();
    const job = await world.submit([1]);
    const bytes = encodeLogRecord("stdout", Buffer.from("hello\n"));
    let from = 0;
    const stored = async (who: Holder, ...attempts: number[]) => {
      const piece = { flags: 0, job, task: 0, from: (from += bytes.length), at: 0, bytes };
      const body = Buffer.concat(
        attempts.map((attempt) => encodePiece({ ...piece, attempt }, crc32)),
      );
      const push = { ...who, body, type: "application/octet-stream" };
      return (await world.call("POST", "/v1/worker-logs", push)).json["pieces"];
    };
    expect([await stored(w2, 1), await stored(w1, 2), await stored(w1, 1, 2)]).toEqual([0, 0, 1]);
    expect(await world.logs.read({ job, task: 0, attempt: 2, from: 0 })).toBeNull();
    await lose(first);
    await world.work(await world.register("w2"), job);
    expect(await stored(w2, 1)).toBe(0);
    world.retire(job);
    world.archive.add(world.archive.added + 1, world.clock.wall(), [{ kind: "retired", job: 1 }]);
    expect([await stored(w1, 1), await stored(w1, 2), await stored(w2, 2)]).toEqual([1, 0, 1]);
  });

  test("writes the log of an attempt whose successor is still being committed", async () => {
    const first = await world.register();
    const job = await world.submit([1]);
    const second = await world.register("w2");
    // The first use of a token would itself wait for the commit.
    await world.get("/v1/whoami", w1);
    const append = world.journal.append.bind(world.journal);
    const head = vi.spyOn(world.journal, "head");
    // The commit lasts until the push has looked for the attempt in the journal.
    vi.spyOn(world.journal, "append").mockImplementationOnce(async (...batch) => {
      await expect.poll(() => head).toHaveBeenCalled();
      await settled();
      return append(...batch);
    });
    const lost = lose(first);
    await expect.poll(() => world.assigned(second, job)).toMatchObject([{ attempt: 2 }]);
    const bytes = encodeLogRecord("stdout", Buffer.from("hello\n"));
    const body = encodePiece({ flags: 0, job, task: 0, attempt: 1, from: 0, at: 0, bytes }, crc32);
    const push = { ...w1, body, type: "application/octet-stream" };
    expect((await world.call("POST", "/v1/worker-logs", push)).json["pieces"]).toBe(1);
    await lost;
  });
});

describe("a shared token", () => {
  const share = (name: string) => holder(world, "worker", name, { shared: true });

  test("serves any id without a token of its own, until an admin ends it", async () => {
    const [old, next] = [await share("old"), await share("next")];
    const [a, b] = [await sessionOf(world, old, "a"), await sessionOf(world, old, "b")];
    expect((await sessionOf(world, old, "w1")).told).toMatchObject([{ code: "forbidden" }]);
    expect(said(await world.post("/v1/leave", {}, old))).toMatch(/^403 This token is shared/);
    await endName(world, "old");
    for (const { closed } of [a, b]) expect(await closed).toBe("its token is no longer valid");
    const { told } = await sessionOf(world, next, "a");
    expect(told.map(({ kind }) => kind)).toContain("verdict");
  });

  test("drains only the process that the caller names", async () => {
    const [fleet, other] = [await share("fleet"), await share("other")];
    const [ofA, ofB] = ["a".repeat(16), "b".repeat(16)];
    await sessionOf(world, fleet, "a");
    const drain = async (body: object, who: Holder) =>
      (await world.post("/v1/workers/a/drain", body, who)).status;
    expect(await drain({}, fleet)).toBe(403);
    expect(await drain({ incarnation: ofB }, fleet)).toBe(403);
    expect(await drain({ incarnation: ofA }, other)).toBe(403);
    expect(await drain({ incarnation: ofA }, fleet)).toBe(200);
  });

  test.each([
    ["pod", 200, 1],
    ["w1", 403, 0],
  ])("reads results and writes logs only for such ids: %s", async (id, status, pieces) => {
    const shared = await share("fleet");
    const worker = await world.register(id);
    const source = await world.submit([1]);
    await world.work(worker, source);
    const read = async (who: Holder) => (await world.get(`/v1/jobs/${source}/results`, who)).status;
    expect(await read(shared)).toBe(403);
    await world.submit([2], {}, { after: [{ job: source, mode: "all" }] });
    await expect.poll(() => Promise.all([read(shared), read(w1)])).toContain(200);
    expect(await read(shared)).toBe(status);
    const bytes = encodeLogRecord("stdout", Buffer.from("hello\n"));
    const piece = { flags: 0, job: source, task: 0, attempt: 1, from: 0, at: 0, bytes };
    const push = {
      ...shared,
      body: Buffer.from(encodePiece(piece, crc32)),
      type: "application/octet-stream",
    };
    expect((await world.call("POST", "/v1/worker-logs", push)).json["pieces"]).toBe(pieces);
  });
});

describe("a refusal", () => {
  test("says who the caller is and what to do", async () => {
    const drain = await world.post("/v1/workers/w1/drain", {}, ci);
    expect(said(drain)).toBe("403 ci is a submitter; only an operator can drain a worker.");
    const submit = await world.post("/v1/jobs", {}, w1);
    expect(said(submit)).toBe("403 w1 has joined as a worker.");
    expect(submit.json["hint"]).toContain(
      "To submit jobs from this machine, run `skein invite NAME` on ",
    );
  });

  test("is always counted, and logged without secrets until there are too many", async () => {
    const unknown = unknownToken();
    const count = limits.refusalsLoggedMax + 5;
    const path = `/v1/jobs/${unknown.text}?token=${unknown.text}`;
    await Promise.all(Array.from({ length: count }, () => world.get(path, unknown)));
    const requestId = (await world.get("/v1/tokens", ci)).json["instance"];
    expect(world.logged).toHaveLength(limits.refusalsLoggedMax + 1);
    expect(world.logged.at(-1)?.fields).toMatchObject({
      by: "ci",
      what: "GET /v1/tokens",
      requestId,
    });
    expect(JSON.stringify(world.logged)).not.toContain(unknown.text.slice(4, 20));
    const { text } = await world.get("/metrics");
    expect(text).toContain(`skein_auth_failures_total{reason="unauthorized"} ${count}\n`);
    expect(text).toContain('skein_auth_failures_total{reason="forbidden"} 1\n');
  });
});

function lose(worker: number) {
  const loss = { incarnation: "a".repeat(16), reason: "it left", gone: true, silent: false };
  return propose(world.master, { kind: "loseWorker", worker, started: [], ...loss });
}
