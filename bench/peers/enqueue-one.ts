/** A program that enqueues one job with BullMQ and exits. Its argument is the connection, as JSON. */
import { inputOf, names, pick } from "../lib/application.ts";
import { loadBullmq } from "./bullmq-api.ts";

const { Queue } = await loadBullmq();
const queue = new Queue("jobs", { connection: JSON.parse(process.argv[2] ?? "") });
await queue.add(pick(names, 0), inputOf(0), {});
await queue.close();
