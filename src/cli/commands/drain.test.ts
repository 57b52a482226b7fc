import { expect, test } from "vitest";
import { fakeCluster, fakeWorker, page, run } from "../fakes.fixture.ts";

test.each([
  ["1h", 0, "safe to remove"],
  ["1ms", 6, "Keep its disk"],
])(
  "a drain with blobs to copy and a deadline of %s exits with %i and says: %s",
  async (deadline, code, text) => {
    const copying = { blobs: 3, bytes: 1e9 };
    await using cluster = await fakeCluster({
      "POST /v1/workers/laptop/drain": () => fakeWorker({ state: "draining", copying }),
      "GET /v1/workers": () => page([fakeWorker({ state: "gone" })]),
    });
    const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
    const ran = await run(`worker drain laptop --wait --deadline ${deadline}`, { env });
    expect(ran).toMatchObject({ code, stderr: expect.stringContaining(text) });
  },
);

test.each([
  [[{ state: "gone", lastCopies: null }, { state: "gone" }], 0, "safe to remove"],
  [
    [
      { state: "gone", lastCopies: null },
      { state: "gone", lastCopies: 2 },
    ],
    6,
    "Keep its disk",
  ],
  [[{ state: "cordoned" }], 0, "its data has not been copied"],
] as const)("a drain that ends as %j exits with %i and says: %s", async (views, code, text) => {
  const left = [...views];
  await using cluster = await fakeCluster({
    "POST /v1/workers/laptop/drain": () => fakeWorker({ state: "draining" }),
    "GET /v1/workers": () => page([fakeWorker(left.shift())]),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const ran = await run("worker drain laptop --wait", { env });
  expect(ran).toMatchObject({ code, stderr: expect.stringContaining(text) });
});
