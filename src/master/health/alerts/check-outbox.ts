// Finds rows of the outbox that do not become jobs (I9). Their transactions have committed, so no caller is told.

import { age, count, plural } from "../../../protocol/text.ts";
import type { OutboxFacts } from "../../controllers/outbox/drain.ts";
import { asAlert, bad, patient, type Alert } from "./alert.ts";

export function ofOutbox({ schema, refused, failure }: OutboxFacts): Alert[] {
  const alert = (text: string) => asAlert(bad(text), { name: "OutboxWaits", about: "" });
  if (failure !== undefined) {
    return [patient(alert(`Rows in ${schema}.outbox are not being turned into jobs: ${failure}`))];
  }
  if (!refused) return [];
  const { rows, setAside, task, ageMs, code, error } = refused;
  const retried =
    setAside === 0
      ? "will retry every minute"
      : `has set aside ${count(setAside)} whose id belongs to another job${setAside < rows ? ", and will retry the rest every minute" : ""}`;
  const what = `The leader rejected ${plural(rows, "row")} in ${schema}.outbox and ${retried}. If a row is wrong, delete it from that table.`;
  return [
    alert(
      `${what} The oldest is for ${task}, is ${age(ageMs)} old, and failed with ${code}: ${error}`,
    ),
  ];
}
