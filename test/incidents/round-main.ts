// The process of one round. side-by-side.ts starts it with the round's name, options and folder.

import { development, heldOut } from "./halves.ts";
import { playRound, type RoundOptions } from "./round.ts";
import { clear, type Outcome } from "./side-by-side.ts";

const [name, json = "{}", folder] = process.argv.slice(2);
const fault = [...development, ...heldOut].find((one) => one.name === name);
if (!fault || !folder) throw new Error(`there is no round "${name}"`);
// The parent has made the JSON from this type.
const options = JSON.parse(json) as RoundOptions;
// If the parent is killed, nobody else cleans up.
process.on("disconnect", () => void clear(folder).finally(() => process.exit(1)));

const outcome: Outcome = await playRound(fault, {
  ...options,
  started: () => process.send?.("started"),
}).then(
  (played) => ({ kind: "played", ...played }),
  (error: unknown) => {
    // The lines after the first are the cluster's log, which does not belong into the results.
    const [why = "", ...log] = reasonOf(error).split("\n");
    if (log.length > 0) console.error(`${name}: ${log.join("\n").slice(-2_000)}`);
    return { kind: "void", why };
  },
);
// A round that has failed may leave a connection open.
process.send?.(outcome, () => process.exit(0));

/** If the cleanup fails too, the first error is in `suppressed`. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return "suppressed" in error ? reasonOf(error.suppressed) : error.message;
}
