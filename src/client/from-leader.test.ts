import { expect, test } from "vitest";
import type { CallOptions } from "./calls.ts";
import { orFromLeader } from "./from-leader.ts";

const ask = async ({ strong }: CallOptions) => (strong ? "leader" : "standby");
const leaderless = (options: CallOptions) =>
  options.strong ? Promise.reject(new Error("no leader")) : ask(options);

test("the leader is asked only for what a standby lacks, and need not answer", async () => {
  expect(await orFromLeader({}, ask, () => true)).toBe("standby");
  expect(await orFromLeader({}, ask, () => false)).toBe("leader");
  expect(await orFromLeader({}, leaderless, () => false)).toBe("standby");
});

test("the caller's abort ends the request to the leader", async () => {
  const caller = new AbortController();
  const aborting = async (options: CallOptions) => {
    if (options.strong) caller.abort(new Error("enough"));
    options.signal?.throwIfAborted();
    return ask(options);
  };
  await expect(orFromLeader({ signal: caller.signal }, aborting, () => false)).rejects.toThrow(
    "enough",
  );
});
