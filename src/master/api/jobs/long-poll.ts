// Long polling: holds a request until its job ends.

import type { ServerResponse } from "node:http";
import type { ApiContext } from "../http/handler.ts";

/** How a wait finished: the job "ended", the wait is "over" without that, or the client is "gone". */
export type WaitEnd = "ended" | "over" | "gone";

export interface JobWait {
  readonly job: number;
  readonly ms: number;
  readonly response: ServerResponse;
}

/**
 * Listens from now on and calls `done` once. The caller must check whether the job has already ended. Returns
 * a function that cancels the wait without calling `done`.
 */
export function awaitEnd(
  context: ApiContext,
  wait: JobWait,
  done: (how: WaitEnd) => void,
): () => void {
  const { response } = wait;
  const stop = () => {
    clearTimeout(timer);
    unlisten();
    leave();
    response.off("close", gone);
  };
  const finish = (how: WaitEnd) => {
    stop();
    done(how);
  };
  const gone = () => finish("gone");
  const timer = setTimeout(() => finish("over"), wait.ms);
  const unlisten = context.master.hub.listen(wait.job, {
    onEnd: () => finish("ended"),
    // The job may have ended in the missed batches. The next read finds out.
    onMissed: () => finish("over"),
  });
  const leave = context.open.add(() => finish("over"));
  response.on("close", gone);
  return stop;
}
