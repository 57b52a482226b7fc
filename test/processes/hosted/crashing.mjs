// An application whose job "bad" crashes it. Its other jobs outlast the first two crashes.

import { setTimeout as sleep } from "node:timers/promises";
import { createWorker, defineTask } from "skein/worker";

async function run(kind, { attempt }) {
  if (kind === "bad") setTimeout(() => process.kill(process.pid, "SIGKILL"), 200);
  if (kind === "bad" || attempt <= 2) await sleep(60_000);
  return attempt;
}

await createWorker({ app: "shop" })
  .handle(defineTask({ name: "work", run }))
  .start();
