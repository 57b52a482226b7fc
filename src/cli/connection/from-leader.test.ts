import { expect, test } from "vitest";
import type { CallOptions } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Io } from "../invocation/cli.ts";
import { fromLeader } from "./connection.ts";

// Only the signal is read.
const cli = { io: { signal: new AbortController().signal } as Io };
const silence = Object.assign(new Error("no response"), { wasOpen: true });
const errors = {
  not_leading: new SkeinError("not_leading", "There is no leader."),
  stalled: new SkeinError("stalled", "The database's disk is full."),
  silent: new SkeinError("unreachable", "No response.", { cause: silence }),
};

/** Fails the reads in turn, and returns the outcome and how long each read may be retried. */
async function read(...failures: (keyof typeof errors)[]) {
  const timeouts: string[] = [];
  const outcome = await fromLeader(cli, async ({ retryMs }: CallOptions) => {
    timeouts.push(retryMs === undefined ? "long" : "short");
    const failure = failures.shift();
    if (failure) throw errors[failure];
    return "read";
  }).catch((error: SkeinError) => error.code);
  return [outcome, ...timeouts];
}

test.each(["not_leading", "stalled"] as const)(
  "after %s, a master that names a failure of its journal is not asked for long",
  async (first) => {
    expect(await read(first, "stalled")).toEqual(["stalled", "short", "short"]);
  },
);

test("a master that is only slow gets the full wait", async () => {
  expect(await read("silent")).toEqual(["read", "short", "long"]);
  expect(await read("not_leading", "silent")).toEqual(["read", "short", "short", "long"]);
});
