// Preloaded into a master. It responds to each message with the calls of its main thread since the previous one.
import { Session } from "node:inspector/promises";
import { isMainThread } from "node:worker_threads";

let session;

async function takeCalls() {
  if (!session) {
    session = new Session();
    session.connect();
    await session.post("Profiler.enable");
    await session.post("Profiler.startPreciseCoverage", { callCount: true });
  }
  const { result } = await session.post("Profiler.takePreciseCoverage");
  return result
    .filter(({ url }) => !url.startsWith("node:") && url !== import.meta.url)
    .flatMap(({ url, functions }) =>
      functions.map(({ functionName: name, ranges: [{ count, startOffset: offset }] }) => ({
        url,
        name,
        offset,
        count,
      })),
    )
    .filter(({ count }) => count > 0);
}

if (isMainThread) {
  process.on("message", () => void takeCalls().then((calls) => process.send(calls)));
  process.on("disconnect", () => process.exit());
}
