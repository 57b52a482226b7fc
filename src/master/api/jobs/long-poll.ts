// Long polling: holds a request until its job ends, or becomes stuck because it is parked. A job that is stuck
// already does not end a wait, or clients that know nothing of parking would poll in a tight loop.

import type { ServerResponse } from "node:http";
import type { ApiContext } from "../http/handler.ts";
import { parkedNotice } from "./parked-notice.ts";

/** How a wait finished: the job "ended", the wait is "over" without that, or the client is "gone". */
export type WaitEnd = "ended" | "over" | "gone";

export interface JobWait<Jobs = number> {
  /** With several jobs, the first end finishes the wait. */
  readonly job: Jobs;
  readonly ms: number;
  /** A request on a link has none. */
  readonly response: ServerResponse | undefined;
}

/**
 * Listens from now on and calls `done` once. The caller must check whether the job has already ended. Returns
 * a function that cancels the wait without calling `done`.
 */
export function awaitEnd(
  context: ApiContext,
  wait: JobWait<number | readonly number[]>,
  done: (how: WaitEnd) => void,
): () => void {
  const { response } = wait;
  const stop = () => {
    cancelTimer();
    for (const unlisten of listening) unlisten();
    leave();
    response?.off("close", gone);
  };
  const finish = (how: WaitEnd) => {
    stop();
    done(how);
  };
  const gone = () => finish("gone");
  const cancelTimer = context.clock.after(wait.ms, () => finish("over"));
  const listener = {
    onEnd: () => finish("ended"),
    // The job may have ended in the missed batches. The next read finds out.
    onMissed: () => finish("over"),
  };
  const listening = [wait.job].flat().map((job) => {
    const onParking = () => {
      if (parkedNotice(context.master, job)) finish("over");
    };
    return context.master.hub.listen(job, { ...listener, onParking });
  });
  const leave = context.open.add(() => finish("over"));
  response?.on("close", gone);
  return stop;
}
