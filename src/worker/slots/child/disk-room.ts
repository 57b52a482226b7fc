// Lets a slot's own writes wait while the worker's disk is full. That is not the task's fault, and it may have
// computed for hours. The worker decides how long a wait lasts, and refuses one that cannot succeed.

import { systemCode } from "../../../lib/files/no-space.ts";
import type { Question } from "../common/file-questions.ts";

interface Asker {
  ask(question: Question): Promise<unknown>;
}

/** Repeats `write` until the disk takes it. `bytes` is the size of the file so far. */
export async function whenRoom<T>(
  asker: Asker,
  bytes: number,
  write: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await write();
    } catch (error) {
      if (!mayPass(error)) throw error;
      await asker.ask({ kind: "wait", bytes });
    }
  }
}

/** Whether the error may be temporary. A full disk or quota is, but a file size limit is not. */
export function mayPass(error: unknown): boolean {
  return ["ENOSPC", "EDQUOT"].includes(systemCode(error));
}
