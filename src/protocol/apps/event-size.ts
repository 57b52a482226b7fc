// The size limit of an event. The master enforces it, and so does `runTask`.

import { SkeinError } from "../errors.ts";
import { limits } from "../limits.ts";
import { sizeText } from "../../text/format.ts";

/** @throws SkeinError `too_large` */
export function checkEventSize(jsonBytes: number): void {
  if (jsonBytes <= limits.jobEventBytesMax) return;
  const message = `The event is ${jsonBytes} bytes as JSON, which exceeds the limit of ${sizeText(limits.jobEventBytesMax)}.`;
  throw new SkeinError("too_large", message, {
    hint: "Send an id instead, and load the data in a step.",
    final: true,
  });
}
