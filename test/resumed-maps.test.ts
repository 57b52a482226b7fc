// How `skein map --resume` waits for other jobs and for its earlier results, against the real API.

import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeIo, wordsOf } from "../src/cli/fakes.fixture.ts";
import { runCli } from "../src/cli/program.ts";
import { present } from "../src/core/invariants.ts";
import { wholeSpec } from "../src/core/jobs/kinds.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { holder, waiting } from "../src/master/api/tokens/holders.fixture.ts";
import { limits } from "../src/protocol/limits.ts";
import { commandsLabel, endReasons } from "../src/protocol/model.ts";

let world: ApiWorld;
let worker: number;
let ana: Awaited<ReturnType<typeof holder>>;
/** The spec that the CLI submits, taken from a first job whose input 9 has succeeded. */
let spec: object;
beforeEach(async () => {
  world = await ApiWorld.open();
  const labels = { [commandsLabel.name]: commandsLabel.value };
  worker = await world.register("w1", { cpu: 64_000 }, undefined, labels);
  ana = await holder(world, "admin", "ana");
  const first = await start("--input 9..9").job();
  spec = world.master.loop.peek(({ jobs, jobNumbers }) => {
    const job = present(jobs.get(jobNumbers.get(first) ?? 0), "the first job");
    const { task, code, labels: own } = wholeSpec(job);
    return { task, code, labels: own };
  });
  await world.work(worker, first);
});
afterEach(() => world[Symbol.asyncDispose]());

function start(flags: string) {
  const io = fakeIo({
    env: { SKEIN_URL: `http://127.0.0.1:${world.port}`, SKEIN_TOKEN: ana.text },
  });
  const code = runCli(wordsOf(`map --detach ${flags} -- echo {}`), io);
  const said = () => io.text.stderr.replaceAll(/\s+/g, " ");
  return {
    io,
    code,
    says: (text: string) => expect.poll(said, waiting).toContain(text),
    job: async () => {
      expect(await code, said()).toBe(0);
      return io.text.stdout.trim();
    },
  };
}

async function openJob(inputs: readonly number[]): Promise<string> {
  return String((await world.post("/v1/jobs", { spec, inputs, open: true }, ana)).json["id"]);
}

const viewOf = async (job: string) => (await world.get(`/v1/jobs/${job}`)).json;

/** Starts a resume whose copy takes until `finish` is called, and waits until its first request has returned. */
async function slowResume() {
  const [reading, over] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const results = world.archive.results.bind(world.archive);
  world.archive.results = async (job, query) => {
    reading.resolve();
    await over.promise;
    return results(job, query);
  };
  // The check for changes would wait for the results too.
  const resume = start("--resume --allow-changes --input 8..9");
  await reading.promise;
  await world.pass(5_000);
  await resume.says("Copying the earlier results");
  return { ...resume, finish: () => over.resolve() };
}

test("a resume shares a job whose inputs came in parts, even if that fails as soon as it is closed", async () => {
  const job = await openJob([1, 2]);
  await world.work(worker, job, () => ({ code: endReasons.exit.code, text: "{}" }));
  const resume = start("--resume --input 1..2");
  await resume.says("has not received all its inputs");
  expect((await world.post(`/v1/jobs/${job}/close`, {})).json["state"]).toBe("failed");
  expect(await resume.job()).toBe(job);
  await resume.says("has the same inputs and has just failed");
});

test("a resume cancels an abandoned job once its tasks have finished, and keeps their results", async () => {
  const cut = await openJob([1]);
  const resume = start("--resume --input 1..2");
  await resume.says("has not received all its inputs");
  await world.work(worker, cut);
  await world.pass(limits.resumeSilenceMs);
  await resume.says("its client stopped before it had sent all inputs");
  expect(await viewOf(await resume.job())).toMatchObject({ tasks: 2, counts: { succeeded: 1 } });
  expect(await viewOf(cut)).toMatchObject({ state: "cancelled", incomplete: true });
});

test("a copy may take longer than a client waits for a response", async () => {
  const resume = await slowResume();
  await world.pass(60_000);
  resume.finish();
  expect(await viewOf(await resume.job())).toMatchObject({ open: false, counts: { succeeded: 1 } });
  await resume.says("Skipped 1 of 2 inputs");
});

test("Ctrl-C during the copy cancels the job, and the next resume still finds the results", async () => {
  const resume = await slowResume();
  resume.io.interrupt();
  expect(await resume.code).toBe(130);
  resume.finish();
  const next = start("--resume --input 8..9");
  const { resumes } = await viewOf(await next.job());
  expect(await viewOf(String(resumes))).toMatchObject({ state: "cancelled", attempts: 0 });
  await next.says("Skipped 1 of 2 inputs");
});
