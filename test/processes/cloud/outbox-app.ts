/** The app of the outbox's tests. Its task `echo` notes each run in a file, which outlasts a deleted job. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { linkSkein } from "../../tools/frameworks.ts";

const source = `
import { appendFileSync } from "node:fs";
import { defineTask } from "skein";
import { createProducer } from "skein/producer";

export const echo = defineTask({
  name: "echo",
  run(input) {
    appendFileSync(new URL("runs", import.meta.url), JSON.stringify(input) + "\\n");
    return input;
  },
});
export const post = defineTask({
  name: "post",
  concurrency: { key: { from: "account", prefix: "account:" }, hold: true },
  run() {},
});
export const key = defineTask({ name: "key", run: (_, ctx) => ctx.stepKey("charge") });
export const relay = defineTask({
  name: "relay",
  run: async (id, { skein }) => [(await createProducer({ skein }).enqueue("echo", id, { id })).created, createProducer({ skein }).sql("echo").values[0]],
});
export const awaitEcho = defineTask({
  name: "awaitEcho",
  async run(options, { skein }) {
    const { id } = await createProducer({ skein }).enqueue("echo", "awaited", options);
    return createProducer({ skein }).job("echo", id).result().catch((error) => error.code);
  },
});
`;

export async function writeOutboxApp(folder: string) {
  const [file, notes] = [join(folder, "jobs.mjs"), join(folder, "runs")];
  await Promise.all([linkSkein(folder), writeFile(file, source), writeFile(notes, "")]);
  const runsOf = async (input: unknown) =>
    (await readFile(notes, "utf8")).split("\n").filter((line) => line === JSON.stringify(input))
      .length;
  return { workerArgs: ["--app", file], runsOf };
}
