import { afterEach, expect, it, onTestFinished } from "vitest";
import { createClient } from "../../client/index.ts";
import { FakeMaster } from "../../client/fake-master.fixture.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { feed } from "./feed.ts";
import { PartBuilder } from "./inputs.ts";
import { JobWriter, pollMs } from "./job-writer.ts";
import { Uploads } from "./uploads.ts";

const open: AsyncDisposable[] = [];
afterEach(async () => {
  for (const one of open.splice(0)) await one[Symbol.asyncDispose]();
});

/** A map whose source gives one input and then nothing. */
async function idle() {
  const master = await new FakeMaster().start();
  open.push(master);
  // A poll that is in flight at the end would otherwise be retried during the tests of other files.
  const over = new AbortController();
  onTestFinished(() => over.abort());
  const client = createClient({ masters: [master.url], token: "secret", lifetime: over.signal });
  const clock = new HandClock();
  const code = { kind: "command" as const, argv: ["cat"] };
  const writer = new JobWriter(client, new Uploads(client), {
    spec: { task: "echo", code },
    options: {},
    bundle: new Map(),
    dependencies: [],
    traceparent: undefined,
    clock,
  });
  async function* source() {
    yield 1;
    await new Promise(() => {});
  }
  const feeding = {
    builder: new PartBuilder({ kind: "command" }, (file) => file),
    writer,
    signal: undefined,
    keyed: false,
  };
  const fed = feed(source(), feeding);
  fed.catch(() => {});
  await expect.poll(() => [...master.jobs.values()][0]?.lines).toEqual(["1"]);
  const polls = () => master.paths().filter((path) => /^GET .*jobs/.test(path)).length;
  return { master, client, clock, fed, polls };
}

it("the client of an open job gives a sign of life while its source is quiet", async () => {
  const { clock, polls } = await idle();
  for (const times of [1, 2, 3]) {
    // The next poll is scheduled only after the previous one has returned.
    await expect.poll(() => (clock.pass(pollMs), polls())).toBeGreaterThanOrEqual(times);
  }
});

it("a job that is cancelled while its source is quiet ends the map", async () => {
  const { master, client, clock, fed } = await idle();
  const id = [...master.jobs.keys()][0] ?? "";
  await client.cancelJob(id);
  clock.pass(pollMs);
  await expect(fed).rejects.toMatchObject({
    code: "conflict",
    message: `Job ${id} was cancelled.`,
  });
});

it.each([
  [{}, "OMP_NUM_THREADS"],
  [{ SKEIN_CACHE_KEY: "SKEIN_TASK" }, "SKEIN_TASK,SKEIN_CPUS,OMP_NUM_THREADS"],
])("a key finds the cached command that 0.8.0 submitted with %o", async (before, mentioned) => {
  const master = await new FakeMaster().start();
  open.push(master);
  const client = createClient({ masters: [master.url], token: "secret" });
  const files = [{ hash: "a".repeat(64), size: 1, name: "run.sh" }];
  const code = { kind: "command" as const, argv: ["sh"], files };
  const writer = new JobWriter(client, new Uploads(client), {
    spec: { task: "sh", code: { ...code, env: { SKEIN_CACHE_KEY: mentioned } } },
    options: { key: "nightly" },
    bundle: new Map(),
    dependencies: [],
    traceparent: undefined,
  });
  master.refuse(/POST \/v1\/jobs(\?|$)/, new SkeinError("key_reused", "other variables"));
  await writer.whole({ body: "1\n", tasks: 1, payloads: new Map() }, new Set());
  expect(master.byKey.get("nightly")?.head.spec.code).toEqual({ ...code, env: before });
});
