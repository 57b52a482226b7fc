import { expect, test } from "vitest";
import type { EventView } from "../../client/index.ts";
import { fakeCluster, fakeIo, noon, page } from "../fakes.fixture.ts";
import { runCli } from "../program.ts";

function event(id: string, worker: string): EventView {
  return { id, at: noon, kind: "worker.lost", level: "warn", text: `${worker} is lost.`, worker };
}

test("events -f continues from what it has shown, keeps to its worker, and ends well with Ctrl-C", async () => {
  const asked: (string | null)[] = [];
  await using cluster = await fakeCluster({
    "GET /v1/events": ({ query }) => {
      if (query.has("limit")) return page([event("7.1", "w3")]);
      asked.push(query.get("after"));
      const news = asked.length === 1 ? [event("8.1", "w4"), event("9.1", "w3")] : [];
      return news
        .map((one) => `event: timeline\nid: ${one.id}\ndata: ${JSON.stringify(one)}\n\n`)
        .join("");
    },
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const io = fakeIo({ env });
  const ended = runCli(["events", "-f", "--worker", "w3", "--json"], io);
  await expect.poll(() => asked.length).toBeGreaterThan(1);
  io.interrupt();
  expect(await ended).toBe(0);
  const ids = io.text.stdout
    .trimEnd()
    .split("\n")
    .map((line) => (JSON.parse(line) as EventView).id);
  expect(ids).toEqual(["7.1", "9.1"]);
  expect(asked.slice(0, 2)).toEqual(["7.1", "9.1"]);
});
