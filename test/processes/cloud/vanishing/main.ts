// npm run soak:vanish -- [--rounds 200] [--seed 1] [--bucket]
import { parseArgs } from "node:util";
import { Postgres } from "../../../tools/postgres.ts";
import { bucketKeys, Seaweed } from "../../../tools/seaweed.ts";
import { runVanishing } from "./rounds.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "200" },
    seed: { type: "string", default: "1" },
    bucket: { type: "boolean", default: false },
  },
});

await using postgres = await Postgres.start();
await using seaweed = values.bucket ? await Seaweed.start() : undefined;
const ofBucket = seaweed && { SKEIN_STORE: seaweed.storeUrl(), ...bucketKeys };
const { problems, counts, trimmed, said } = await runVanishing({
  rounds: Number(values.rounds),
  seed: Number(values.seed),
  env: { SKEIN_JOURNAL: postgres.journalUrl(), ...ofBucket },
  trace: console.log,
});
console.error(said);
for (const problem of problems) console.log(problem);
console.log(`${JSON.stringify(counts)}, ${trimmed} batches trimmed, ${problems.length} problems`);
process.exitCode = problems.length === 0 ? 0 : 1;
