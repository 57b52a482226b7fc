// Followers of a tenant's jobs, and the responses that relay them and a job's stream to a browser (E5).

import { crc32 } from "node:zlib";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { ApiWorld, settled, token } from "../src/master/api/api-world.fixture.ts";
import { enqueue } from "../src/master/api/tokens/app-role.fixture.ts";
import { holder, waiting, type Holder } from "../src/master/api/tokens/holders.fixture.ts";
import { createProducer, type FollowOptions, type JobChange } from "../src/producer/index.ts";
import { limits } from "../src/protocol/limits.ts";
import { encodePiece, pieceFlags } from "../src/protocol/log-push.ts";
import { encodeLogEmitted } from "../src/protocol/log-record.ts";
import { endReasons } from "../src/protocol/model.ts";
import { Random } from "./simulator/random.ts";

let world: ApiWorld;
let worker: number;

beforeEach(async () => {
  world = await ApiWorld.open();
  worker = await world.register("w1", { cpu: 2_000 }, manifestOf(["chat"]));
  // The worker has no session, so it would be lost as time passes.
  world.master.sessions.stop();
});
afterEach(async () => {
  expect(world.logged.filter(({ level }) => level === "error")).toEqual([]);
  await world[Symbol.asyncDispose]();
});

function producer(who?: Holder) {
  const own = who?.headers["authorization"]?.split(" ")[1] ?? token;
  return createProducer({
    url: `http://127.0.0.1:${world.port}`,
    token: own,
    callTimeout: "200ms",
  });
}

const add = (id: string, more: object = {}) =>
  enqueue(world, { task: "chat", id, tenant: "acme", ...more });
const later = { delay: "1h" };

/** The list of a reader that applies changes as the manual says. */
class Reader {
  readonly shown = new Map<string, string>();
  readonly changes: JobChange[] = [];
  after: string | undefined;

  apply({ cursor, ...change }: JobChange & { cursor: string }): void {
    this.after = cursor;
    this.changes.push(change);
    if (change.kind === "job")
      this.shown.set(change.job.jobId, `${change.job.id} ${change.job.state}`);
    if (change.kind === "deleted") this.shown.delete(change.jobId);
    if (change.kind === "reset") this.shown.clear();
  }

  /** Reads until the list is complete, or for this many changes. */
  async sync(
    most = Infinity,
    options: Partial<FollowOptions> = {},
    who?: Holder,
  ): Promise<string[]> {
    const kinds: string[] = [];
    for await (const change of producer(who).follow({
      tenant: "acme",
      after: this.after,
      ...options,
    })) {
      this.apply(change);
      if (kinds.push(change.kind) >= most || change.kind === "synced") break;
    }
    return kinds;
  }

  /** Reads in the background. Returns a function that disconnects. */
  async follow(options: Partial<FollowOptions> = {}): Promise<() => Promise<void>> {
    const changes = producer().follow({ tenant: "acme", after: this.after, ...options });
    const synced = Promise.withResolvers<void>();
    const reading = (async () => {
      for await (const change of changes) {
        this.apply(change);
        if (change.kind === "synced") synced.resolve();
      }
    })();
    await Promise.race([synced.promise, reading]);
    const stop = async () => void (await Promise.all([changes.return(), reading]));
    onTestFinished(stop);
    return stop;
  }

  get list(): string[] {
    return [...this.shown.values()].toSorted();
  }
}

/** The leader's clock must advance for a coalesced change to be sent. */
function eventually<T>(read: () => T | Promise<T>) {
  return expect.poll(async () => {
    await world.pass(100);
    return read();
  }, waiting);
}

/** What the list of jobs says, which shares no code with a follower. */
async function trueList(): Promise<string[]> {
  const { json } = await world.get("/v1/jobs?filter=tenant:acme&limit=1000");
  const items = json["items"] as { callerId: string; phase?: string; state: string }[];
  return items.map(({ callerId, phase, state }) => `${callerId} ${phase ?? state}`).toSorted();
}

describe("a follower", () => {
  test("gets the unfinished and the recently ended jobs of its tenant, and then their changes", async () => {
    await world.post(`/v1/jobs/${await add("old", later)}/cancel`);
    await world.pass(61_000);
    await world.post(`/v1/jobs/${await add("recent", later)}/cancel`);
    const running = await add("running", { input: "secret", labels: { a: "secret" } });
    await add("other", { tenant: "globex", ...later });
    await add("none", { tenant: undefined, labels: { of: "acme" }, ...later });
    const reader = new Reader();
    await reader.follow();
    expect(reader.changes.map(({ kind }) => kind)).toEqual(["reset", "job", "job", "synced"]);
    expect(reader.list).toEqual(["recent cancelled", "running running"]);

    const error = Buffer.from('{"name":"Error","message":"secret","stack":"secret"}');
    await world.report(worker, running, [{ code: endReasons.error.code, value: error }]);
    await add("new", later);
    await add("foreign", { tenant: "globex", ...later });
    await producer().job("chat", "recent").delete();
    await producer().job("chat", "old").delete();
    await producer().job("chat", "other").delete();
    await eventually(() => reader.list).toEqual(["new delayed", "running failed"]);
    expect(reader.changes.filter(({ kind }) => kind === "deleted")).toHaveLength(1);
    expect(JSON.stringify(reader.changes)).not.toContain("secret");
  });

  test("sees a change of state that nothing but time has caused", async () => {
    await world.call("PATCH", "/v1/queues/default", { body: '{"paused":true}' });
    await add("7", { delay: "2s" });
    const reader = new Reader();
    await reader.follow();
    expect(reader.list).toEqual(["7 delayed"]);
    await world.pass(2_000);
    await eventually(() => reader.list).toEqual(["7 ready"]);
  });

  test("that resumes gets no ended job again, and a reset only if one of its jobs was deleted", async () => {
    for (const id of ["a", "b", "c"]) await add(id, later);
    await producer().job("chat", "a").cancel();
    const reader = new Reader();
    await reader.sync();
    await producer().job("chat", "b").cancel();
    await add("brief", later);
    await producer().job("chat", "brief").delete();
    await world.pass(120_000);
    await world.restartApi();
    expect(await reader.sync()).toEqual(["job", "job", "synced"]);
    expect(reader.list).toEqual(["a cancelled", "b cancelled", "c delayed"]);
    await producer().job("chat", "a").delete();
    expect(await reader.sync()).toContain("reset");
    expect(reader.list).toEqual(["b cancelled", "c delayed"]);
  });

  test.each([
    ["is malformed", () => "17"],
    [
      "is from another journal",
      (own: string) => own.replace(/\.[0-9a-f]{16}\./, `.${"f".repeat(16)}.`),
    ],
  ])("whose cursor %s starts over", async (_, change) => {
    await add("7", later);
    const reader = new Reader();
    await reader.sync();
    reader.after = change(reader.after ?? "");
    expect(await reader.sync()).toEqual(["reset", "job", "synced"]);
  });

  test("with the cursor of another tenant is left with only its own jobs", async () => {
    await add("theirs", { tenant: "globex", ...later });
    await add("ours", later);
    const reader = new Reader();
    await reader.sync(Infinity, { tenant: "globex" });
    await reader.sync();
    expect(reader.list).toEqual(["ours delayed"]);
  });

  test("gets the jobs of one app, and is refused if its token does not say which", async () => {
    await add("7", later);
    const reader = new Reader();
    await reader.sync();
    await world.register("w2", { cpu: 1_000 }, manifestOf(["pay"], "v1", "bank"));
    await add("8", { task: "pay", ...later });
    const bank = await holder(world, "app", "bank");
    const listOf = async (options: Partial<FollowOptions>, who?: Holder) => {
      const own = new Reader();
      return own.sync(Infinity, options, who).then(
        () => own.list,
        ({ code }) => code,
      );
    };
    expect(await listOf({}, bank)).toEqual(["8 delayed"]);
    expect(await listOf({ app: "shop" })).toEqual(["7 delayed"]);
    expect(await listOf({ app: "shop" }, bank)).toBe("forbidden");
    expect(await listOf({})).toBe("invalid");
    expect(await listOf({ app: "shop" }, await holder(world, "producer", "web"))).toBe("forbidden");
    expect(await listOf({ tenant: undefined as never })).toBe("invalid");

    const live = new Reader();
    await live.follow({ app: "shop" });
    await producer().job("pay", "8").delete();
    await add("9", { task: "pay", ...later });
    await add("10", later);
    await eventually(() => live.list).toEqual(["10 delayed", "7 delayed"]);
    expect(live.changes).toHaveLength(4);
  });

  test("that has fallen behind the leader's buffer catches up on the same connection", async () => {
    const reader = new Reader();
    await reader.follow();
    // After a write, the leader waits for its clock.
    const first = await add("first", later);
    await expect.poll(() => reader.list).toEqual(["first delayed"]);
    const count = 600;
    const { bytes, heapBytes } = world.master.memory.own;
    const { followedShare } = limits;
    Object.assign(limits, { followedShare: (1_000 * count) / 2 / Math.min(bytes, heapBytes) });
    onTestFinished(() => void Object.assign(limits, { followedShare }));
    await world.post(`/v1/jobs/${first}/cancel`);
    const jobs = Array.from({ length: count }, (_, i) => ({
      task: "chat",
      id: `${i}`,
      tenant: "acme",
      delay: "1h" as const,
    }));
    await createProducer({ url: `http://127.0.0.1:${world.port}`, token }).enqueueMany(jobs);
    await eventually(() => reader.list).toEqual(await trueList());
    expect(reader.changes.filter(({ kind }) => kind !== "job").map(({ kind }) => kind)).toEqual([
      "reset",
      "synced",
      "synced",
    ]);
  });

  test("that is cut off in the middle of a burst gets every end that it has missed", async () => {
    const jobs = Array.from({ length: 900 }, (_, i) => ({
      task: "chat",
      id: `${i}`,
      tenant: "acme",
      delay: "1h" as const,
    }));
    const patient = createProducer({ url: `http://127.0.0.1:${world.port}`, token });
    await patient.enqueueMany(jobs);
    const reader = new Reader();
    const changes = patient.follow({ tenant: "acme" });
    const take = async (count: number) => {
      for (let left = count; left > 0; left--)
        reader.apply((await changes.next()).value ?? expect.unreachable());
    };
    await take(902);
    await patient.where({ tenant: "acme" }).cancel();
    await world.pass(100);
    await take(800);
    await changes.return();
    // The cursor has advanced although the reader has never been up to date.
    expect((await reader.sync()).length).toBeLessThan(500);
    expect(reader.list).toEqual(await trueList());
  });

  test("nothing is left when the last follower has gone", async () => {
    const stops = [await new Reader().follow(), await new Reader().follow({ tenant: "globex" })];
    await add("7");
    expect((await world.get("/metrics")).text).toContain("skein_followers 2");
    for (const stop of stops) await stop();
    await expect.poll(() => world.master.hub.tenants).toBeUndefined();
    await add("8");
    expect(world.master.sessions.hints.onProgress).toBeUndefined();
    expect(world.master.loop.peek(({ kinds }) => kinds.watched)).toEqual({
      tenants: new Set(),
      changed: new Set(),
    });
  });
});

test.each([1, 2, 3, 4, 5, 6])(
  "a follower that is cut off after any event ends up with the true list (seed %i)",
  async (seed) => {
    const random = new Random(`follow/${seed}`);
    const reader = new Reader();
    const ids: string[] = [];
    const act = async () => {
      const job = ids.length > 0 ? random.pick(ids) : "";
      const what = job
        ? random.pick(["add", "add", "end", "cancel", "delete", "change", "wait"])
        : "add";
      const tenant = random.pick(["acme", "acme", "globex"]);
      const retry = { attempts: 2, backoff: "1s" };
      if (what === "add")
        ids.push(await add(`${ids.length}`, { tenant, retry, delay: random.pick([0, 500, "1h"]) }));
      if (what === "end")
        await world.report(worker, job, [
          { code: random.pick([0, endReasons.error.code]), value: Buffer.from("{}") },
        ]);
      if (what === "cancel") await world.post(`/v1/jobs/${job}/cancel`);
      if (what === "delete") await world.call("DELETE", `/v1/jobs/${job}`);
      if (what === "change") await world.call("PATCH", `/v1/jobs/${job}`, { body: '{"at":"now"}' });
      if (what === "wait") await world.pass(random.between(1, 6) * 100);
    };
    const acts = async () => {
      for (let left = random.between(0, 6); left > 0; left--) await act();
    };
    const differences = async () => {
      const list = await trueList();
      return [...new Set(list).symmetricDifference(new Set(reader.list))];
    };
    for (let round = 0; round < 12; round++) {
      await acts();
      if (random.chance(0.2)) await world.restartApi();
      await Promise.all([reader.sync(random.between(1, 8)), acts()]);
      if (random.chance(0.3)) continue;
      const [stop] = await Promise.all([reader.follow(), acts()]);
      await acts();
      if (random.chance(0.6)) await eventually(differences).toEqual([]);
      await stop();
    }
    await reader.follow();
    await eventually(differences).toEqual([]);
    expect(reader.list.length).toBeGreaterThan(2);
  },
);

describe("a response", () => {
  const requestWith = (id?: string, signal?: AbortSignal) =>
    new Request("http://localhost", {
      headers: id ? { "last-event-id": id } : {},
      signal: signal ?? null,
    });

  /** The messages that an EventSource would deliver, with its last id at each. */
  function messagesIn(text: string) {
    return [...text.matchAll(/^id: (.*)\ndata: (.*)\n\n/gm)].map(([, id = "", data = ""]) => ({
      id,
      data: JSON.parse(data) as unknown,
    }));
  }

  async function streamOf(id: string, tenant: string, after?: string) {
    const web = await holder(world, "producer", `web-${++tokens}`);
    const response = await producer(web).job("chat", id).response(requestWith(after), { tenant });
    const text = await response.text();
    return { status: response.status, text, messages: messagesIn(text) };
  }
  let tokens = 0;

  /** Fails a job that has emitted these values. */
  async function fail(job: string, ...values: string[]): Promise<void> {
    await settled();
    const texts = values.map((json) => Buffer.from(`say\n${json}`));
    const bytes = Buffer.concat(texts.flatMap((text) => encodeLogEmitted(1_000, text)));
    const piece = { job, task: 0, attempt: 1, from: 0, at: 1_000, bytes, flags: pieceFlags.ends };
    await world.logs.add(encodePiece(piece, crc32));
    const value = Buffer.from('{"name":"Error","message":"secret","stack":"secret"}');
    const logBytes = Buffer.concat(texts).length;
    await world.report(worker, job, [{ code: endReasons.error.code, logBytes, value }]);
    await settled();
  }

  test("has a job's values and its state but not its error, resumes after any event, and then stops the browser", async () => {
    await fail(await add("7"), '"a\\nb"', "2");
    const { text, messages } = await streamOf("7", "acme");
    const all = [
      { kind: "value", step: "say", value: "a\nb" },
      { kind: "value", step: "say", value: 2 },
      { kind: "end", state: "failed" },
    ];
    expect(messages.map(({ data }) => data)).toEqual(all);
    expect(text).not.toContain("secret");
    const resumed = await streamOf("7", "acme", messages[0]?.id);
    expect(resumed.messages.map(({ data }) => data)).toEqual(all.slice(1));
    expect((await streamOf("7", "acme", messages.at(-1)?.id)).status).toBe(204);
  });

  test("is the same for a job of another tenant, of none, and for a free id, with any cursor", async () => {
    const theirs = await add("theirs", { tenant: "globex" });
    await fail(theirs, '"secret"');
    await add("none", { tenant: undefined, ...later });
    for (const after of [undefined, `${theirs}.0.1.0`]) {
      const free = await streamOf("free", "acme", after);
      expect(free.status).toBe(after ? 200 : 404);
      for (const id of ["theirs", "none"]) expect(await streamOf(id, "acme", after)).toEqual(free);
    }
    // The cursor of a job that once had the id does not lead to it. Only a job without a tenant can pass an id on.
    await fail(await add("theirs", { reuseId: true, tenant: undefined }), '"shared"');
    await add("theirs", { reuseId: true, ...later });
    expect((await streamOf("theirs", "acme", `${theirs}.0.1.0`)).text).not.toContain("secret");
    await expect(streamOf("none", undefined as never)).rejects.toMatchObject({ code: "invalid" });
  });

  test("ends with the deletion of its job, even if another has the id by then", async () => {
    await fail(await add("7"), "1", "2");
    const [first] = (await streamOf("7", "acme")).messages;
    await producer().job("chat", "7").delete();
    await add("7", later);
    const { messages } = await streamOf("7", "acme", first?.id);
    expect(messages.map(({ data }) => data)).toEqual([{ kind: "end", state: "deleted" }]);
    expect((await streamOf("7", "acme", messages[0]?.id)).status).toBe(204);
  });

  test("of a tenant's jobs ends with its leader, and resumes from Last-Event-ID", async () => {
    await add("7", later);
    const reading = (await producer().response(requestWith(), { tenant: "acme" })).text();
    await settled(200);
    await world.restartApi();
    const first = messagesIn(await reading);
    expect(first.map(({ data }) => data)).toMatchObject([
      { kind: "reset" },
      { job: { id: "7", state: "delayed" } },
      { kind: "synced" },
    ]);
    await producer().job("chat", "7").cancel();
    const resumed = (
      await producer().response(requestWith(first.at(-1)?.id), { tenant: "acme" })
    ).text();
    await settled(200);
    await world.restartApi();
    expect(messagesIn(await resumed).map(({ data }) => data)).toMatchObject([
      { job: { state: "cancelled" } },
      { kind: "synced" },
    ]);
  });

  test("is an empty 200 during an outage, and throws for a token without the right", async () => {
    const web = producer(await holder(world, "producer", "web"));
    await expect(web.response(requestWith(), { tenant: "acme" })).rejects.toMatchObject({
      code: "forbidden",
    });
    const gone = producer();
    await world.restartApi();
    const tenant = { tenant: "acme" };
    for (const response of [
      await gone.response(requestWith(), tenant),
      await gone.job("chat", "7").response(requestWith(), tenant),
    ]) {
      expect([response.status, response.headers.get("content-type")]).toEqual([
        200,
        "text/event-stream",
      ]);
      expect(await response.text()).toMatch(/^: unreachable\nretry: \d+\n\n$/);
    }
  });

  test.each(["cancels the body", "aborts the request"])(
    "frees its connection when the server %s",
    async (how) => {
      const page = new AbortController();
      const request = requestWith(undefined, page.signal);
      const response = await producer().response(request, { tenant: "acme" });
      expect(world.master.hub.tenants?.readers).toBe(1);
      if (how === "cancels the body") await response.body?.cancel();
      else page.abort();
      await expect.poll(() => world.master.hub.tenants).toBeUndefined();
      expect(request.signal.aborted).toBe(how !== "cancels the body");
    },
  );
});
