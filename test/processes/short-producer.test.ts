// A program that enqueues one job with the built producer.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { manifestOf } from "../../src/core/apps/apps.fixture.ts";
import { ApiWorld, token } from "../../src/master/api/api-world.fixture.ts";
import { LinkRelay } from "../tools/link-relay.ts";

/** Returns what the program prints after its enqueue, and the number of its upgrades. */
async function run(mode: LinkRelay["mode"], before: string, printed: string) {
  await using world = await ApiWorld.open();
  await world.register("w1", { cpu: 4_000 }, manifestOf(["echo"]));
  using relay = await LinkRelay.open(() => world.port);
  relay.mode = mode;
  const code = `${before};
    const { createProducer } = await import("skein/producer");
    const { created } = await createProducer().enqueue("echo");
    console.log(JSON.stringify([created, ${printed}]));`;
  const env = { SKEIN_URL: `http://127.0.0.1:${relay.port}`, SKEIN_TOKEN: token };
  const args = ["--input-type=module", "-e", code];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env });
  return [...JSON.parse(stdout), relay.seen.upgrades];
}

test.for(["passes", "rejects", "swallows"] as const)(
  "it loads fetch only if it gets no link, and then exits (the proxy %s links)",
  async (mode) => {
    const hasFetch = 'Symbol.for("undici.globalDispatcher.2") in globalThis';
    expect(await run(mode, "", hasFetch)).toEqual([true, mode !== "passes", 1]);
  },
);

test("it does not bypass a fetch that it has replaced before it loaded the producer", async () => {
  const mock = "let calls = 0; const own = fetch; fetch = (...all) => (calls++, own(...all))";
  expect(await run("passes", mock, "calls")).toEqual([true, 1, 0]);
});
