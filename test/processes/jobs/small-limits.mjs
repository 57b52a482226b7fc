// Loaded into the soak's processes. It lowers the limits in $TEST_LIMITS, which users cannot set. Threads have their
// own copy of the limits, so this suits only those that a main thread reads.
import { isMainThread } from "node:worker_threads";

if (isMainThread && ["master", "worker"].includes(process.argv[2])) {
  const { limits } = await import("../../../dist/protocol/limits.js");
  for (const [name, value] of Object.entries(JSON.parse(process.env.TEST_LIMITS))) {
    if (!(name in limits)) throw new Error(`there is no limit ${name}`);
    limits[name] = value;
  }
}
