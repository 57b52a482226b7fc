import { afterEach, expect, expectTypeOf, test } from "vitest";
import { SkeinError, type ErrorCode } from "../protocol/errors.ts";
import { FakeMaster } from "./fake-master.fixture.ts";
import { createClient, type AnyView, type AsOf, type PastView, type StatusView } from "./index.ts";

const masters: FakeMaster[] = [];
afterEach(async () => {
  for (const master of masters.splice(0)) await master[Symbol.asyncDispose]();
});

const token = "secret";
const at = "2026-11-17T14:03:00.000Z";
const asOf: AsOf = { time: at, batch: 7, recorded: at };

/** "old" ignores what it does not know. An error code refuses as a new master does. */
async function start(kind: "new" | "old" | ErrorCode, oldRefuses?: ErrorCode): Promise<FakeMaster> {
  const master = await new FakeMaster().start();
  masters.push(master);
  master.hooks.push(({ path }, response) => {
    response.setHeader("skein-index", "7");
    const isPast = kind !== "old" && /[?&]at=/.test(path);
    if (isPast) response.setHeader("skein-at", at);
    if (oldRefuses ?? (kind !== "new" && kind !== "old")) return false;
    const waited = kind === "new" &&
      path.includes("waited=true") && { waited: { ms: 0, reasons: [] } };
    response.end(JSON.stringify({ ...(isPast && { asOf }), ...waited }));
    return true;
  });
  const code = kind === "new" || kind === "old" ? oldRefuses : kind;
  if (code) master.refuse(/./, new SkeinError(code, `Refused: ${code}.`), 100);
  return master;
}

const clientOf = (...all: FakeMaster[]) =>
  createClient({ masters: all.map(({ url }) => url), token });

test("a moment is a Date, a time or the id of an event, and anything else is refused unsent", async () => {
  const master = await start("new");
  const client = clientOf(master);
  expect(await client.status({ at: new Date(at) })).toEqual({ asOf });
  await client.jobs({ limit: 5 }, { at: "2026-11-17T15:03+01:00" });
  await client.service("web", { at: "4711.2" });
  for (const bad of ["14:03", "", new Date(Number.NaN), Date.now() as never]) {
    await expect(client.status({ at: bad })).rejects.toMatchObject({ code: "bad_request" });
  }
  await expect(client.cancelJob("4f2a", {}, { at } as never)).rejects.toThrow(
    "does not support reading past state",
  );
  expect(master.paths().map(decodeURIComponent)).toEqual([
    `GET /v1/status?at=${at}`,
    "GET /v1/jobs?limit=5&at=2026-11-17T15:03+01:00",
    "GET /v1/services/web?at=4711.2",
  ]);
});

test("a client's own moment applies to the reads that have one, unless a call gives another", async () => {
  const master = await start("new");
  const told: AsOf[] = [];
  const client = createClient({
    masters: [master.url],
    token,
    at: "7",
    onAsOf: (one) => told.push(one),
  });
  await client.queues();
  await client.version();
  await client.cancelJob("4f2a");
  await client.worker("w1", { at: "8" } as never);
  expect(master.paths()).toEqual([
    "GET /v1/queues?at=7",
    "GET /v1/version",
    "POST /v1/jobs/4f2a/cancel",
    "GET /v1/workers/w1?at=8",
  ]);
  expect(told).toEqual([asOf, asOf]);
});

test.each([undefined, "bad_request", "not_found"] as const)(
  "an old master's answer about now is never passed on: %s",
  async (code) => {
    const client = clientOf(await start("old", code));
    await expect(client.job("4f2a", { at })).rejects.toMatchObject({ code: "not_yet" });
  },
);

test("an old master's why without the wait is refused, and a new one is asked", async () => {
  const old = await start("old");
  await expect(clientOf(old).why("4f2a", 0, { waited: true })).rejects.toMatchObject({
    code: "not_yet",
  });
  expect(await clientOf(old).why("4f2a", 0, { waited: false })).toEqual({});
  const answer = await clientOf(old, await start("new")).why("4f2a", 0, { waited: true });
  expect(answer.waited).toEqual({ ms: 0, reasons: [] });
});

test("the client asks each master once, until one has the moment", async () => {
  const all = [
    await start("history_gone"),
    await start("old"),
    await start("too_large"),
    await start("new"),
  ];
  expect(await clientOf(...all).status({ at })).toEqual({ asOf });
  expect(all.map(({ seen }) => seen.length)).toEqual([1, 1, 1, 1]);
});

test("if no master has it, the error is that of one that can look back, and a dead one is not awaited", async () => {
  const [gone, dead, old] = [await start("history_gone"), await start("new"), await start("old")];
  await dead[Symbol.asyncDispose]();
  await expect(clientOf(gone, dead, old).status({ at })).rejects.toThrow(
    /^Refused: history_gone\.$/,
  );
  expect(old.seen).toHaveLength(1);
});

test("what a new master says about the moment itself is final", async () => {
  const [first, second] = [await start("not_found"), await start("new")];
  await expect(clientOf(first, second).job("4f2a", { at })).rejects.toMatchObject({
    code: "not_found",
  });
  expect(second.seen).toEqual([]);
});

test("a read has the type of the past only with a moment", async () => {
  const { url } = await start("new");
  const client = createClient({ masters: [url], token });
  expectTypeOf(await client.status()).toEqualTypeOf<StatusView>();
  expectTypeOf(await client.status({ strong: true })).toEqualTypeOf<StatusView>();
  expectTypeOf(await client.status({ at })).toEqualTypeOf<PastView<"status">>();
  expectTypeOf(await client.status({ at: at as string | undefined })).toEqualTypeOf<
    AnyView<"status">
  >();
  expectTypeOf(await createClient({ masters: [url], token, at }).status()).toEqualTypeOf<
    PastView<"status">
  >();
  expectTypeOf<StatusView>().toExtend<AnyView<"status">>();
  expectTypeOf<PastView<"status">["journal"]["bytes"]>().toEqualTypeOf<number | undefined>();
  expectTypeOf<PastView<"workers">["items"][number]["connected"]>().toEqualTypeOf<
    boolean | undefined
  >();
  expectTypeOf<PastView<"workers">["items"][number]["running"]>().toEqualTypeOf<number>();
});
