// Distinguishes tasks that finished by themselves from tasks that were cut short. Only the former count as progress (X29).

import { endReason, endReasons } from "../../protocol/model.ts";
import { countEnds, storedBit } from "../../protocol/outcome-block.ts";

const { error, runTimeout, silenceTimeout, queueTimeout, poison, markedFailed } = endReasons;
const imposed = new Set<number>([queueTimeout.code, poison.code, markedFailed.code]);
const timeoutName = Array.from('"name":"TimeoutError"', (letter) => letter.charCodeAt(0));

/** Returns "own" if any task of a block of outcomes has finished by itself, even with a failure. */
export function howEnded(block: Uint8Array): "own" | "timeout" | "imposed" {
  let [hasOwn, hasError, hasTimeout] = [false, false, false];
  countEnds(block, (stored) => {
    const code = stored & ~storedBit;
    if (code === error.code) hasError = true;
    else if (code === runTimeout.code || code === silenceTimeout.code) hasTimeout = true;
    else hasOwn ||= code === 0 || (endReason(code).state === "failed" && !imposed.has(code));
  });
  if (hasOwn) return "own";
  if (hasError) return namesTimeout(block) ? "timeout" : "own";
  return hasTimeout ? "timeout" : "imposed";
}

/** The timeout of a step has no end reason of its own, and parsing every error would be slow. */
function namesTimeout(block: Uint8Array): boolean {
  return block.some(
    (first, at) =>
      first === timeoutName[0] && timeoutName.every((byte, i) => block[at + i] === byte),
  );
}
