// An application that sets up a library, runs jobs through each caller, and prints what happened as JSON.
import http from "node:http";
import { text } from "node:stream/consumers";
import { libraries, spans } from "./libraries.js";

const { APP, APP_TOKEN, LIBRARY, DATA, OWN_URL, OWN_BY, PINNED, PLAIN } = process.env;
await libraries[LIBRARY]();
const { connect } = await import("skein");
const { createClient } = await import("skein/client");
const { createProducer } = await import("skein/producer");
const { createWorker, defineTask } = await import("skein/worker");

async function ownRequest() {
  if (OWN_BY === "fetch") return (await fetch(OWN_URL)).text();
  return text(
    await new Promise((resolve, reject) => http.get(OWN_URL, resolve).on("error", reject)),
  );
}

const task = defineTask({
  name: APP,
  retry: { attempts: 1 },
  async run(n, ctx) {
    // A value of this size is uploaded, which is yet another kind of request.
    await ctx.step("large", () => "x".repeat(100_000));
    await ctx.step("emit", () => ctx.emit(n));
    return ctx.step("own", ownRequest);
  },
});

/** The later jobs find the link open. */
async function runJobs(jobs) {
  const seen = [];
  const callTimeout = "30s";
  for (const n of [1, 2, 3]) {
    const job = jobs.job(APP, (await jobs.enqueue(APP, n, { callTimeout })).id);
    seen.push(await job.result({ callTimeout, timeout: callTimeout }));
    for await (const { value } of job.stream()) seen.push(value);
  }
  return seen;
}

const place = DATA ? { data: DATA } : { ...JSON.parse(PINNED), token: APP_TOKEN };
const worker = createWorker({ app: APP, ...place });
await worker.handle(task).start();
const runs = [await runJobs(worker.jobs)];
if (!DATA) {
  const skein = await connect(JSON.parse(PINNED));
  runs.push(await runJobs(createProducer({ skein })));
  runs.push(await runJobs(createProducer(JSON.parse(PLAIN))));
  await skein.close();
}
await worker.close();
// The application's own API is not a master, but a mock of it may play one.
const client = createClient({ masters: [new URL(OWN_URL).origin], retryMs: 0 });
const { version, code = version } = await client.version().catch((error) => error);
console.log(JSON.stringify({ runs, spans, asMaster: code }));
