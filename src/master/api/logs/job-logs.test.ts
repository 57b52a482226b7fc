import { crc32 } from "node:zlib";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { JobLogsView } from "../../../protocol/views.ts";
import { encodePiece, pieceFlags } from "../../../protocol/log-push.ts";
import { encodeLogRecord } from "../../../protocol/log-record.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";
import { againMs } from "./job-logs.ts";

let world: ApiWorld;
/** A second master, used only for its logs. */
let other: ApiWorld;
let job: string;

beforeEach(async () => {
  world = await ApiWorld.open();
  other = await ApiWorld.open({}, "m2");
  world.others.addresses = [`http://127.0.0.1:${other.port}`];
  job = await world.submit([1]);
  await settled();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
  await other[Symbol.asyncDispose]();
});

const stdout = (text: string) => Buffer.from(encodeLogRecord("stdout", Buffer.from(text)));

interface Said {
  readonly task?: number;
  readonly from?: number;
  readonly at?: number;
  readonly flags?: number;
}

const piece = (text: string, { task = 0, from = 0, at = 1_000, flags = 0 }: Said = {}) => ({
  ...{ job, task, attempt: 1, from, at, flags },
  bytes: text === "" ? Buffer.alloc(0) : stdout(text),
});

/** Pushes output to these masters, as a worker would. */
function push(text: string, said: Said = {}, masters = [world, other]): Promise<void> {
  return pushBody(encodePiece(piece(text, said), crc32), masters);
}

async function pushBody(bytes: Uint8Array, masters: readonly ApiWorld[]): Promise<void> {
  for (const master of masters) {
    const body = { body: bytes as never, type: "application/octet-stream" };
    expect((await master.call("POST", "/v1/worker-logs", body)).status).toBe(200);
  }
}

async function observe(query = ""): Promise<JobLogsView> {
  const { status, json } = await world.get(`/v1/jobs/${job}/logs${query}`);
  expect(status).toBe(200);
  return json as unknown as JobLogsView;
}

const textsOf = ({ items }: JobLogsView) => items.map(({ text }) => text);

test("the log of a job that has just ended waits for output that is on its way", async () => {
  await push("hello\n");
  await world.work(await world.register(), job, () => ({ text: "1", logBytes: 11 }));
  const { keptLogs } = world.master;
  const lines = keptLogs.lines.bind(keptLogs);
  vi.spyOn(keptLogs, "lines").mockImplementationOnce((ask) => lines({ ...ask, grep: "not yet" }));
  expect(textsOf(await world.expire(againMs, observe()))).toEqual(["hello"]);
});

describe("a follower, by cursor,", () => {
  const next = ({ cursor }: JobLogsView) => observe(`?cursor=${cursor}`);

  test("has every line once, though some were printed earlier and came later", async () => {
    const none = await observe();
    await push("at two\n", { at: 2_000 });
    const first = await next(none);
    await push("at one and a half\n", { task: 1, at: 1_500 });
    const second = await next(first);
    await push("at three\n", { task: 1, from: 23, at: 3_000 });
    const pages = [none, first, second, await next(second)];
    expect(pages.map(textsOf)).toEqual([[], ["at two"], ["at one and a half"], ["at three"]]);
  });

  test("has every line once when it comes between two pages", async () => {
    await push("a\nb\nc\n", { at: 2_000 });
    const first = await observe("?limit=2");
    await push("late\n", { task: 1, at: 1_000 });
    await push("new\n", { task: 2, at: 3_000 });
    const second = await observe(`?limit=2&cursor=${first.nextCursor}`);
    expect([first, second].map(textsOf)).toEqual([["a", "b"], ["c"]]);
    expect(second.nextCursor).toBeNull();
    expect(textsOf(await next(second))).toEqual(["late", "new"]);
  });

  test("has a line when it has an end, and the whole of it", async () => {
    await push("first\nhalf a", { at: 1_000 });
    const first = await observe();
    await push(" line\nthe rest", { from: 17, at: 2_000, flags: pieceFlags.midStdout });
    const second = await next(first);
    const ends = pieceFlags.midStdout | pieceFlags.ends;
    await push("", { from: 36, at: 2_000, flags: ends });
    const pages = [first, second, await next(second)];
    expect(pages.map(textsOf)).toEqual([["first"], ["half a line"], ["the rest"]]);
  });

  test("may ask another master the next time", async () => {
    other.others.addresses = [`http://127.0.0.1:${world.port}`];
    const query = { job, since: 0, grep: "", stream: "both", limit: 10, after: null } as const;
    await push("both have it\n");
    const first = await world.master.keptLogs.lines({ ...query, from: {}, to: null });
    await push("one has it\n", { task: 1, at: 500 }, [world]);
    await push("the other has it\n", { task: 2, at: 400 }, [other]);
    const second = await other.master.keptLogs.lines({ ...query, from: first.to, to: null });
    expect(second.lines.map(({ text }) => text)).toEqual(["the other has it", "one has it"]);
  });

  test("loses nothing of a master that did not answer for a while", async () => {
    const { addresses } = world.others;
    world.others.addresses = ["http://127.0.0.1:1"];
    await push("here\n");
    await push("there only\n", { task: 1 }, [other]);
    const first = await observe();
    world.others.addresses = addresses ?? [];
    const second = await next(first);
    expect(textsOf(first)).toEqual(["here"]);
    expect(textsOf(second)).toEqual(["there only"]);
  });

  test("has a line once that comes to a second master later", async () => {
    const ends = pieceFlags.midStdout | pieceFlags.ends;
    const pages = [await observe()];
    for (const master of [world, other]) {
      await push("a\nb", {}, [master]);
      pages.push(await next(pages.at(-1) ?? (await observe())));
    }
    for (const master of [other, world]) {
      await push("", { from: 8, flags: ends }, [master]);
      pages.push(await next(pages.at(-1) ?? (await observe())));
    }
    expect(pages.map(textsOf)).toEqual([[], ["a"], [], ["b"], []]);
  });
});

test("a line that two masters have in pieces cut otherwise is there once", async () => {
  await push("a\n", {}, [world]);
  await push("b\n", { from: 7, at: 2_000 }, [world]);
  const both = Buffer.concat([stdout("a\n"), stdout("b\n")]);
  const body = { job, task: 0, attempt: 1, from: 0, at: 1_000, flags: pieceFlags.again };
  await pushBody(encodePiece({ ...body, bytes: both }, crc32), [world, other]);
  expect(textsOf(await observe())).toEqual(["a", "b"]);
});

describe("a piece in which a bit has changed", () => {
  const rotten = (master: ApiWorld) =>
    master.logs.segments.all
      .at(-1)
      ?.add(
        [{ ...piece("b\n", { from: 7 }), crc: 1 }],
        { pieces: [], bytes: new Uint8Array(0) },
        1,
        1,
      );

  test("is read from another master", async () => {
    await push("a\n");
    rotten(world);
    await push("b\n", { from: 7 }, [other]);
    await push("c\n", { from: 14 });
    const found = await observe();
    expect(textsOf(found)).toEqual(["a", "b", "c"]);
    expect(found.partial).toBeUndefined();
  });

  test("is said to be missing where no other master has it", async () => {
    await push("a\n");
    rotten(world);
    rotten(other);
    await push("c\n", { from: 14 });
    const found = await observe();
    expect(textsOf(found)).toEqual(["a", "c"]);
    expect(found.partial).toBe(
      "7 bytes of task 0, attempt 1, at offset 7 are corrupt, and no reachable master has an intact copy",
    );
  });
});
