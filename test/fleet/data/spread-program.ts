/** Spreads a file of the given size to the given number of readers, and prints a `Spread` as JSON. */
import { connect } from "skein";
import { digest, make } from "./spread-tasks.ts";
import { numbersTo, on, secondsToRead, warmUp } from "./spread.ts";

const [size = 0, count = 0] = process.argv.slice(2).map(Number);
const readers = numbersTo(count);
await using skein = await connect({ url: "http://127.0.0.1:7420" });
await warmUp(skein, readers);
const file = await skein.run(make, size, on(0));
const seconds = await secondsToRead(skein, file, readers);
const hashes = await Promise.all(readers.map((n) => skein.run(digest, file, on(n))));
console.log(JSON.stringify({ seconds, intact: hashes.filter((one) => one === file.hash).length }));
