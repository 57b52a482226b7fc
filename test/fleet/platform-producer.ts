/** Enqueues one job after the other until its input ends, and exits with an error if any call fails. */
import { setTimeout as sleep } from "node:timers/promises";
import { createProducer } from "../../src/producer/index.ts";

const jobs = createProducer();
process.stdin.resume();
for (let n = 0; !process.stdin.readableEnded; n++) {
  await jobs.enqueue("double", n, { id: String(n) });
  const result = await jobs.job("double", String(n)).result();
  if (result !== 2 * n) throw new Error(`job ${n} has the result ${JSON.stringify(result)}`);
  console.log(`done ${n}`);
  await sleep(50);
}
