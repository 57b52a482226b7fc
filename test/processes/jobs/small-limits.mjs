// The `skein` command with the limits in $TEST_LIMITS, which users cannot set. It loads the modules, because a bundle
// has its own copy of the limits. So has each thread, and this suits only the limits that a main thread reads.
import { limits } from "../../../dist/protocol/limits.js";

for (const [name, value] of Object.entries(JSON.parse(process.env.TEST_LIMITS))) {
  if (!(name in limits)) throw new Error(`there is no limit ${name}`);
  limits[name] = value;
}
// Some modules read a limit while they load.
const { runCli } = await import("../../../dist/cli/program.js");
const { processIo, endProcess } = await import("../../../dist/cli/process/io.js");
await endProcess(await runCli(process.argv.slice(2), processIo()));
