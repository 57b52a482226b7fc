// Loaded into the soak's processes. On SIGUSR2 a gateway collects its garbage, and writes how many MiB are left.
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

if (process.argv[2] === "gateway") {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  process.on("SIGUSR2", () => {
    // Buffers are freed by the collection after the one that finds them dead.
    collect();
    collect();
    const { heapUsed, external } = process.memoryUsage();
    const file = join(process.env.TEST_CLUSTER, "live-memory");
    writeFileSync(`${file}.new`, ((heapUsed + external) / 2 ** 20).toFixed(1));
    renameSync(`${file}.new`, file);
  });
}
