// Sorts ten million rows: `npx tsx examples/data/shuffle.ts sorted`
// Between the two steps, the rows pass neither this program nor a master.
import { connect } from "skein";
import { mergeRange, sortRun } from "./shuffle-tasks.ts";

const [folder = "sorted"] = process.argv.slice(2);
const [mappers, reducers, rowsEach] = [10, 8, 1_000_000];

await using skein = await connect();
const runs = await skein.map(
  sortRun,
  Array.from({ length: mappers }, (_, i) => ({
    from: i * rowsEach,
    to: (i + 1) * rowsEach,
    reducers,
  })),
);
const parts = await skein.map(
  mergeRange,
  Array.from({ length: reducers }, (_, reducer) => ({ runs: runs.outputs, reducer })),
);
for (const part of await parts.results()) {
  await part.save(`${folder}/${part.name}`);
  console.log(`${folder}/${part.name}: ${part.size / 8} rows`);
}
