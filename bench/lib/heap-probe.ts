/**
 * Preloaded into the servers whose memory is measured, so that heaps.ts can reach every thread of any Node program.
 * It does nothing until a signal arrives, and answers in a file that is named after the process.
 */
import type { Session } from "node:inspector/promises";
import type { HeapSpaceInfo } from "node:v8";

/** The heap of each thread that has answered, by the thread's name. */
export type Heaps = Record<string, readonly HeapSpaceInfo[]>;

type Post = (method: string, params?: object) => Promise<unknown>;

const builtin = process.getBuiltinModule.bind(process);
/** A thread that blocks, as the journal's does while it waits for an append, answers late or never. */
const threadMsMax = 3_000;

// A process without this probe ignores both signals.
if (builtin("node:worker_threads").isMainThread) {
  process.on("SIGURG", () => void answer(true));
  process.on("SIGWINCH", () => void answer(false));
}

async function answer(collects: boolean): Promise<void> {
  const session = new (builtin("node:inspector/promises").Session)();
  session.connect();
  const heaps: Heaps = {};
  const expression = 'process.getBuiltinModule("node:v8").getHeapSpaceStatistics()';
  for (const [name, post] of await threadsOf(session)) {
    if (collects) await post("HeapProfiler.collectGarbage");
    // This is the shape of that method's response.
    const found = (await post("Runtime.evaluate", { expression, returnByValue: true })) as
      | { result: { value: HeapSpaceInfo[] } }
      | undefined;
    if (found) heaps[name] = found.result.value;
  }
  session.disconnect();
  const file = `${process.env["BENCH_HEAPS"]}/${process.pid}`;
  builtin("node:fs").writeFileSync(`${file}.draft`, JSON.stringify(heaps));
  builtin("node:fs").renameSync(`${file}.draft`, file);
}

async function threadsOf(session: Session): Promise<Map<string, Post>> {
  const { setTimeout: sleep } = builtin("node:timers/promises");
  const waiting = new Map<number, (result: unknown) => void>();
  const threads = new Map<string, Post>();
  threads.set("main", async (method, params) => {
    const result: unknown = await session.post(method, params);
    // V8 holds a lock while it reports a collection, which the next call would wait for.
    return sleep(0, result);
  });
  session.on("NodeWorker.receivedMessageFromWorker", ({ params }) => {
    const { id, result } = JSON.parse(params.message);
    waiting.get(id)?.(result);
  });
  session.on("NodeWorker.attachedToWorker", ({ params: { sessionId, workerInfo } }) => {
    const name = workerInfo.title.replace(/^\[worker \d+\] */, "") || workerInfo.workerId;
    threads.set(name, (method, params) => {
      const id = waiting.size + 1;
      const answered = new Promise((resolve) => waiting.set(id, resolve));
      const message = JSON.stringify({ id, method, params });
      void session.post("NodeWorker.sendMessageToWorker", { sessionId, message });
      return Promise.race([answered, sleep(threadMsMax)]);
    });
  });
  await session.post("NodeWorker.enable", { waitForDebuggerOnStart: false });
  // The threads are announced after the response.
  await sleep(100);
  return threads;
}
