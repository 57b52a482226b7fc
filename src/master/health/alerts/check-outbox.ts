// Finds rows of the outbox that do not become jobs (I9). Their transactions have committed, so no caller gets an error.

import type { Alert } from "../../../protocol/model/alerts.ts";
import { age, count, plural } from "../../../text/format.ts";
import type { OutboxFacts } from "../../controllers/outbox/drain.ts";
import { raise } from "./raise.ts";

export function checkOutbox({ schema, refused, failure }: OutboxFacts): Alert[] {
  if (failure !== undefined) {
    const text = `Rows in ${schema}.outbox are not being turned into jobs: ${failure}`;
    return [raise("OutboxWaits", text, { isHiddenWhilePending: true })];
  }
  if (!refused) return [];
  const { rows, setAside, task, ageMs, code, error } = refused;
  const retried =
    setAside === 0
      ? "will retry every minute"
      : `has set aside ${count(setAside)} whose id belongs to another job${setAside < rows ? ", and will retry the rest every minute" : ""}`;
  const what = `The leader rejected ${plural(rows, "row")} in ${schema}.outbox and ${retried}. If a row is wrong, delete it from that table.`;
  const oldest = `The oldest is for ${task}, is ${age(ageMs)} old, and failed with ${code}: ${error}`;
  return [raise("OutboxWaits", `${what} ${oldest}`, {})];
}
