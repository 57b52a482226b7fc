/** Runs a gang of two, and prints what each member has heard. */
import { connect } from "skein";
import { passOn } from "./gang-tasks.ts";

await using skein = await connect({ url: "http://127.0.0.1:7420" });
const job = await skein.map(passOn, [null, null], { gang: true });
console.log((await job.results()).toSorted().join("\n"));
