/** Skein's side of map.ts. For each count on stdin, it maps that many tasks and prints their rate. */
import { createInterface } from "node:readline";
import { connect } from "skein";
import { noop } from "./noop.ts";

await using skein = await connect();

for await (const line of createInterface(process.stdin)) {
  const inputs = Array.from({ length: Number(line) }, (_, i) => i);
  const began = performance.now();
  const results = await (await skein.map(noop, inputs)).results();
  const seconds = (performance.now() - began) / 1_000;
  if (results.length !== inputs.length || results.some((result, i) => result !== i))
    throw new Error("Skein returned wrong results");
  console.log(inputs.length / seconds);
}
