// Reopens the stream of a job after an error, behind the last item that its reader has got.

import type { StreamEnd } from "../../values/stream-items.ts";
import type { StreamOptions, TaskStream } from "../task-stream.ts";

/** `recover` throws if the stream must not be reopened. It never gets an error of the caller's `onEnd`. */
export async function* resumedStream(
  options: StreamOptions,
  open: (from: Pick<StreamOptions, "after" | "onEnd">) => TaskStream | Promise<TaskStream>,
  recover: (error: unknown) => void | Promise<void>,
): TaskStream {
  let hasEnded = false;
  const onEnd = (end: StreamEnd) => {
    hasEnded = true;
    return options.onEnd?.(end);
  };
  for (let { after } = options; ;) {
    const items = await open({ after, onEnd });
    try {
      for await (const item of items) {
        after = item.cursor;
        yield item;
      }
      return;
    } catch (error) {
      if (hasEnded) throw error;
      await recover(error);
    }
  }
}
