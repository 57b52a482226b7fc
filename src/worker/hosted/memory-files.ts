// The stored files of a hosted worker's attempt. It reads them from the masters into memory, and writes none.

import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { sizeText } from "../../text/format.ts";
import { busyController } from "../payloads/busy-signal.ts";
import type { InputResolver } from "../payloads/inputs.ts";
import type { TaskFiles, WantedFile } from "../payloads/task-files.ts";

export function memoryFiles(inputs: InputResolver): TaskFiles {
  const ending = busyController();
  const noDisk = () => Promise.reject(new Error("a hosted worker has no disk"));
  return {
    read: async (file, from, to) => {
      checkFits(file);
      // Posting a view would copy the entire file to the main thread.
      return new Uint8Array((await inputs.payload(file, ending.signal)).subarray(from, to));
    },
    kept: (name) => inputs.kept(name, ending.signal),
    need: noDisk,
    put: noDisk,
    // A result can name only files that the cluster already has.
    secure: async () => {},
    release: () => ending.abort(new Error("the attempt has ended")),
  };
}

function checkFits({ name = "A stored file", size }: WantedFile): void {
  if (size <= limits.hostedValueBytesMax) return;
  const message = `${name} has ${sizeText(size)}, but a worker inside an application reads at most ${sizeText(limits.hostedValueBytesMax)}.`;
  const hint = "Run this task with `skein worker --app`.";
  throw Object.assign(new SkeinError("too_large", message, { hint }), { final: true });
}
