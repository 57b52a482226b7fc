import { once } from "node:events";
import { createServer } from "node:net";
import { afterAll, expect, it } from "vitest";
import type { Round } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import { checkPort } from "./gang/addresses.ts";
import { freeRound } from "./gang/round.fixture.ts";
import { mockLeader } from "./mock-leader.fixture.ts";
import { Trial } from "./slot-trial.fixture.ts";

const hosts = ["127.0.0.1", "127.0.0.1"];

// A function's second attempt reads its records before it starts.
const leader = await mockLeader(() => ({ records: [], holdsUp: false }));
const executor = { issueTaskToken: leader.issueTaskToken };
afterAll(() => leader[Symbol.dispose]());

async function runMember(trial: Trial, round: Round, task: number, attempt = 1) {
  const before = trial.ends.length;
  trial.slot.give([trial.attemptOf(null, { task, attempt, fence: 1, round })]);
  await trial.until(() => trial.ends.length > before);
  return trial.ends.at(-1);
}

it("two slots talk, close their ports, and then run tasks outside the gang", async () => {
  const module = `export const t = task("t", async (_, { gang }) => {
    const other = (gang.rank + 1) % gang.size;
    gang.send(other, Buffer.from("from " + gang.rank));
    const got = Buffer.from(await gang.receive(other)).toString();
    (async () => await gang.receive(gang.rank))();
    return got + " of " + gang.size;
  });`;
  await using a = new Trial({ module, executor });
  await using b = new Trial({ module, executor });
  const round = await freeRound(hosts);
  for (const attempt of [1, 2]) {
    const ends = await Promise.all([a, b].map((one, i) => runMember(one, round, i, attempt)));
    expect(ends.map((end) => end?.value)).toEqual(["from 1 of 2", "from 0 of 2"]);
    await checkPort(round, 0);
  }
  expect((await a.one()).value).toBe("from 0 of 1");
  expect(a.exit).toBeUndefined();
});

it("a cancel ends the wait of a member without killing its slot", async () => {
  await using trial = new Trial({
    module: `export const t = task("t", (_, ctx) => (ctx.progress(1), ctx.gang.receive(1)));`,
  });
  const end = runMember(trial, await freeRound(hosts), 0);
  await trial.until(() => trial.progress.length > 0);
  trial.cancel(0, endReasons.roundOver.code, 600_000);
  expect((await end)?.reason).toBe("round_over");
  expect(trial.exit).toBeUndefined();
});

it.each([
  ["function", { module: `export const t = task("t", () => "2 1 127.0.0.1");` }],
  [
    "command",
    {
      command: {
        argv: ["sh", "-c", "printf '%s' \"$WORLD_SIZE $RANK $MASTER_ADDR\""],
        env: {},
        stdin: "none" as const,
      },
    },
  ],
])("a %s whose port is taken is given back, and runs in the next round", async (_, options) => {
  await using trial = new Trial({ ...options, executor });
  const round = await freeRound(hosts);
  await using squatter = createServer().listen(round.port + 1, "127.0.0.1");
  await once(squatter, "listening");
  expect(await runMember(trial, round, 1)).toMatchObject({
    reason: "given_back",
    value: { message: `its port ${round.port + 1} was in use` },
  });
  const end = await runMember(trial, await freeRound(hosts), 1, 2);
  expect(end?.value.stdout ?? end?.value).toBe("2 1 127.0.0.1");
});
