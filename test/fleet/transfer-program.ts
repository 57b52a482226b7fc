/** Runs a task whose bundle and result both travel by HTTP, and prints the result's length. */
import { connect } from "skein";
import { large } from "../processes/ledger-tasks.ts";

await using skein = await connect({ url: "http://127.0.0.1:7420" });
console.log((await skein.run(large, Number(process.argv[2]))).length);
