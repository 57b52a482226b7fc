// Loaded into a measured process by NODE_OPTIONS=--import. On SIGUSR2, it writes to $SKEIN_PROBE.<pid> the
// memory use, and the event loop stalls since the last signal. It collects no garbage: that is up to the process.
import { writeFileSync, renameSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { isMainThread } from "node:worker_threads";

const role = process.env.SKEIN_PROBE_ROLE ?? "master";
if (isMainThread && process.env.SKEIN_PROBE && process.argv.includes(role)) {
  const delays = monitorEventLoopDelay({ resolution: 1 });
  delays.enable();
  process.on("SIGUSR2", () => {
    const stalls = {
      maxMs: delays.max / 1e6,
      p999Ms: delays.percentile(99.9) / 1e6,
      n: delays.count,
    };
    const { rss, heapUsed, external, arrayBuffers } = process.memoryUsage();
    const seen = { rss, heapUsed, external, arrayBuffers, cpu: process.cpuUsage(), stalls };
    const file = `${process.env.SKEIN_PROBE}.${process.pid}`;
    writeFileSync(`${file}.draft`, JSON.stringify(seen));
    renameSync(`${file}.draft`, file);
    delays.reset();
  });
}
