import { expect, test } from "vitest";
import type { CallOptions } from "./calls.ts";
import { fromLeader } from "./from-leader.ts";

const ask = async ({ strong }: CallOptions) => (strong ? "leader" : "standby");
const leaderless = (options: CallOptions) =>
  options.strong ? Promise.reject(new Error("no leader")) : ask(options);

test("the leader is asked only for what a standby lacks, and need not answer", async () => {
  expect(await fromLeader({}, ask, () => true)).toBe("standby");
  expect(await fromLeader({}, ask, () => false)).toBe("leader");
  expect(await fromLeader({}, leaderless, () => false)).toBe("standby");
});
