import { randomUUID } from "node:crypto";
import { defineTask } from "skein";

/** Each run has its own mark, so a result that was lost and computed again differs. */
export const markedEcho = defineTask({
  name: "marked-echo",
  run: (text: string) => ({ text, mark: randomUUID() }),
});
