// Submits the work of one release, whose package "skein" resolves to here. write.ts runs it.

import { connect } from "skein";
import * as tasks from "./tasks.mjs";

const [release] = process.argv.slice(2);
const skein = await connect();
const submit = (task, input) =>
  skein.submit(task, input, { queue: "stored", labels: { stored: `${task.name}-${release}` } });

if (release === "0.1.0") await submit(tasks.plain, { $skein: "Map", bytes: Buffer.from("ab") });
else {
  await submit(tasks.resume, Buffer.from("in"));
  await submit(tasks.submit, null);
}
if (release === "0.11.0") {
  const flows = await import("./flows.mjs");
  for (const task of [flows.named, flows.steps, flows.undone]) await submit(task, null);
  await submit(flows.payload, await skein.put("stored bytes"));
  await skein.schedule("yearly", { cron: "0 0 1 1 *" }, tasks.resume, Buffer.from("in"));
  await skein.client.pauseSchedule("yearly", { paused: true });
  await skein.serve("./flows.mjs", { replicas: 1 });
}
await skein.close();
