// A data set that all workers read: `npx tsx examples/data/dataset.ts samples/images 0.pgm 1.pgm`
// Make the images first: `npx tsx examples/data/samples.ts samples`
// The program uploads the folder once, and the workers pass it on to each other.
import { connect } from "skein";
import { nearest } from "./dataset-tasks.ts";

const [path = "samples/images", ...names] = process.argv.slice(2);
await using skein = await connect();
const images = await skein.put({ path });
const job = await skein.map(
  nearest,
  names.map((name) => ({ images, name })),
);
for (const [i, best] of (await job.results()).entries()) {
  console.log(`${names[i]} is most similar to ${best.name}`);
}
