/**
 * An instance of the application, which knows only DATABASE_URL. It both runs jobs and enqueues them. Its load begins
 * with its first input, and ends with the end of its input. The arguments are the load's `after` and `rate`.
 */
import { once } from "node:events";
import { finished } from "node:stream/promises";
import type { Producer } from "skein/producer";
import { createWorker } from "skein/worker";
import { note } from "../../../bench/lib/task-notes.ts";
import { FlowLoad } from "../../processes/jobs/flow-load.ts";
import { tasks } from "../../processes/jobs/flow-tasks.ts";
import { Random } from "../../simulator/random.ts";
import { parcel, sendParcel } from "./parcels.ts";

const [after = 0, rate = 1] = process.argv.slice(2).map(Number);
const { DATABASE_URL: database = "", TEST_NOTES: notes = "" } = process.env;

const worker = createWorker({ app: "shop", database });
for (const task of [...tasks, parcel]) worker.handle(task);
worker.on("problem", (problem) => console.error(new Date(), problem));
// The process must then exit without a call of `process.exit`.
process.once("SIGTERM", () => void worker.close());
await worker.start();
console.log("shop ready");

const jobs: Producer = {
  ...worker.jobs,
  async enqueue(...args) {
    const began = Date.now();
    const enqueued = await worker.jobs.enqueue(...args);
    note("enqueued", after, began, Date.now() - began);
    return enqueued;
  },
};

await once(process.stdin, "data");
const random = new Random(String(after));
const options = { rate: rate / 2, random, notes, after, stalledMs: 120_000, hasLabels: false };
const load = new FlowLoad([jobs, jobs], options);
const parcels: Promise<unknown>[] = [];
const timer = setInterval(() => {
  const n = after + parcels.length;
  const onError = (error: unknown) => load.wrong.push(`parcel ${n}: ${String(error)}`);
  parcels.push(sendParcel(n, jobs, database).catch(onError));
}, 1_000 / rate);

await finished(process.stdin);
clearInterval(timer);
await Promise.all([load.stop(), ...parcels]);
for (const [n, told] of load.told) note("told", n, JSON.stringify(told));
for (const sentence of load.wrong) note("wrong", after, JSON.stringify(sentence));
console.log("shop drained");
