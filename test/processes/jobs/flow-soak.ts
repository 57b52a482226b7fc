/**
 * `npm run soak:apps -- [--faults 50] [--outage 120] [--etcd] [--nginx] [--crashes] [--only FAULT] [--rate 10] [--seed 1]` enqueues named jobs and flows
 * during deploys, leader kills, and outages of PostgreSQL and the bucket. With `--outage 0` it runs on SQLite, and
 * with `--etcd` on etcd. Both have rolling reboots of the masters instead of outages.
 * `--crashes` also kills workers, shared slots and hosts. It fails if a job or an effect is lost or doubled.
 */
import { parseArgs } from "node:util";
import { soakFlows } from "./flow-rounds.ts";

const printedMax = 100;

const options = {
  faults: { type: "string", default: "50" },
  outage: { type: "string", default: "120" },
  etcd: { type: "boolean", default: false },
  nginx: { type: "boolean", default: false },
  crashes: { type: "boolean", default: false },
  only: { type: "string", multiple: true },
  rate: { type: "string", default: "10" },
  seed: { type: "string", default: "1" },
} as const;
const { values } = parseArgs({ options });
const [faults, rate, outageMs] = [
  Number(values.faults),
  Number(values.rate),
  values.etcd ? 0 : Number(values.outage) * 1_000,
];
if (!(Number.isInteger(faults) && faults >= 1 && rate >= 1 && rate <= 500 && outageMs >= 0)) {
  throw new Error(
    "--faults takes a whole number from 1 on, --rate a number from 1 to 500, and --outage seconds.",
  );
}
const kinds = values.only && { kinds: values.only };
const wrong = await soakFlows({ ...values, ...kinds, faults, rate, outageMs, print: console.log });
for (const sentence of wrong.slice(0, printedMax)) console.log(`✖ ${sentence}`);
console.log(wrong.length === 0 ? "✔ nothing lost, nothing twice" : `✖ ${wrong.length} wrong`);
// After a failure, calls of the load may still be waiting.
process.exit(wrong.length === 0 ? 0 : 1);
