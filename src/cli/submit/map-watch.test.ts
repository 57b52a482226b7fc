import { expect, test } from "vitest";
import type { JobHandle } from "../../sdk/job-handle.ts";
import { counts, fakeIo, fakeJob } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { MapWatch, resultLine } from "./map-watch.ts";

test("a map that cannot start says why, and shows its progress once a task runs", async () => {
  const io = fakeIo({ columns: 100 });
  const shown = () => expect.poll(() => io.pieces.at(-1)?.text, { timeout: 20_000 });
  let assigned = 0;
  const job = {
    view: async () => fakeJob({ tasks: 1, counts: counts({ assigned }) }),
    why: async () => ({ verdict: "No worker has uv." }),
    async *outcomes() {
      await shown().toContain("waiting: No worker has uv.");
      assigned = 1;
      await shown().toContain("run 1");
      yield { task: 0, state: "succeeded", value: 4 };
    },
  };
  const cli = new Cli(io, { debug: false, noColor: true, ascii: false });
  const handle = job as unknown as JobHandle<unknown>;
  await new MapWatch(cli, 1).follow(handle, io.signal, {
    outcomes: handle.outcomes(),
    show: resultLine,
    labelOf: async () => undefined,
    onWritten: () => {},
  });
  expect(io.text.stdout).toBe("4\n");
});
