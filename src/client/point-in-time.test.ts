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

/** With an error code, the master refuses every request. */
async function start(kind: "responds" | ErrorCode): Promise<FakeMaster> {
  const master = await new FakeMaster().start();
  masters.push(master);
  if (kind !== "responds") master.refuse(/./, new SkeinError(kind, `Refused: ${kind}.`), 100);
  else {
    master.hooks.push(({ path }, response) => {
      response.end(JSON.stringify(/[?&]at=/.test(path) ? { asOf } : {}));
      return true;
    });
  }
  return master;
}

const clientOf = (...all: FakeMaster[]) =>
  createClient({ masters: all.map(({ url }) => url), token });

test("a point in time is a Date, a time or the id of an event, and anything else is refused unsent", async () => {
  const master = await start("responds");
  const client = clientOf(master);
  expect(await client.status({ at: new Date(at) })).toEqual({ asOf });
  await client.jobs({ limit: 5 }, { at: "2026-11-17T15:03+01:00" });
  await client.service("web", { at: "4711.2" });
  for (const bad of ["14:03", "", new Date(Number.NaN), Date.now() as never]) {
    await expect(client.status({ at: bad })).rejects.toMatchObject({ code: "bad_request" });
  }
  await expect(client.cancelJob("4f2a", {}, { at } as never)).rejects.toThrow(
    "Unknown option at in client.cancelJob()",
  );
  expect(master.paths().map(decodeURIComponent)).toEqual([
    `GET /v1/status?at=${at}`,
    "GET /v1/jobs?limit=5&at=2026-11-17T15:03+01:00",
    "GET /v1/services/web?at=4711.2",
  ]);
});

test("a client's own point in time applies to the reads that have one, unless a call gives another", async () => {
  const master = await start("responds");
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

test("the client asks each master once, until one has the point in time", async () => {
  const all = [await start("history_gone"), await start("too_large"), await start("responds")];
  expect(await clientOf(...all).status({ at })).toEqual({ asOf });
  expect(all.map(({ seen }) => seen.length)).toEqual([1, 1, 1]);
});

test("if no master has it, the most telling error is thrown, and a dead one is not awaited", async () => {
  const [gone, dead, large] = [
    await start("history_gone"),
    await start("responds"),
    await start("too_large"),
  ];
  await dead[Symbol.asyncDispose]();
  await expect(clientOf(gone, dead, large).status({ at })).rejects.toThrow(
    /^Refused: too_large\.$/,
  );
  expect(large.seen).toHaveLength(1);
});

test("what a master says about the point in time itself is final", async () => {
  const [first, second] = [await start("not_found"), await start("responds")];
  await expect(clientOf(first, second).job("4f2a", { at })).rejects.toMatchObject({
    code: "not_found",
  });
  expect(second.seen).toEqual([]);
});

test("a read has the type of the past only with a point in time", async () => {
  const { url } = await start("responds");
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
